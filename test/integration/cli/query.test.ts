import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { dsn } from '../../../src/commands/clients/dsn.ts';
import { query, type QueryOptions } from '../../../src/commands/clients/query.ts';
import { exitCodes } from '../../../src/commands/exit-code.ts';
import { UsageError } from '../../../src/commands/failure.ts';
import { postgresForTest } from '../../support/servers.ts';
import { someConsul, type SomeConsul } from './some-consul.ts';

describe('SQL on a server of the cluster', () => {
  let some: SomeConsul;
  let url: URL;

  beforeAll(async () => {
    some = await someConsul();
    const { connUrl } = await postgresForTest(some.sandbox, 15);
    url = new URL(connUrl);
    const gone = 'postgres://127.0.0.1:1/postgres';
    await some.cluster('shop', ['alpha', 'beta'], { alpha: { connUrl }, beta: { connUrl: gone } });
  });
  afterAll(() => some.close());

  const login = () => ({ PGUSER: decodeURIComponent(url.username), PGPASSWORD: decodeURIComponent(url.password) });
  const run = async (over: Partial<QueryOptions>): Promise<readonly string[]> => {
    const told = some.terminal({ env: login() });
    const options: QueryOptions = {
      ...some.access('shop'),
      ...{ role: null, member: null, command: null, file: null, username: null, dbname: null, password: false },
      ...{ format: 'tsv', delimiter: '\t', everySeconds: null, ...over },
    };
    expect(await query(options, told)).toBe(exitCodes.ok);
    return told.said;
  };

  it('runs on the leader, in the form that is asked for', async () => {
    const command = `select 1 as n, null as nothing, 'a b' as words, true as yes, 9007199254740993 as big`;
    expect(await run({ command })).toEqual(['n\tnothing\twords\tyes\tbig', '1\t\ta b\tt\t9007199254740993']);
    expect(JSON.parse((await run({ command, format: 'json' })).join(''))).toEqual([
      { n: 1, nothing: null, words: 'a b', yes: true, big: '9007199254740993' },
    ]);
    expect((await run({ command, format: 'pretty' }))[1]).toContain('| n | nothing | words |');
  });

  it('runs several statements, and shows what each gave', async () => {
    const command =
      'create temp table t (a int); insert into t values (1), (2); select a as a from t; select a as a from t';
    expect(await run({ command })).toEqual(['CREATE', 'INSERT 2', 'a', '1', '2', 'a', '1', '2']);
  });

  it('has the defaults of the role, as a person expects it', async () => {
    expect(await run({ command: 'show search_path' })).toEqual(['search_path', '"$user", public']);
  });

  it('ends with what the server says, and does not run on a member that is something else now', async () => {
    await expect(run({ command: 'select nonsense' })).rejects.toThrow('column "nonsense" does not exist');
    await expect(run({ command: 'select 1', member: 'beta' })).rejects.toThrow('ECONNREFUSED');
    await some.cluster('turned', ['beta', 'alpha'], { alpha: { connUrl: url.href } });
    const onStandby = run({ ...some.access('turned'), command: 'select 1', role: 'replica' });
    await expect(onStandby).rejects.toThrow('alpha is a primary now; nothing was run');
  });

  it('takes the SQL from one place, and one kind of member', async () => {
    await expect(run({})).rejects.toThrow(UsageError);
    await expect(run({ command: 'select 1', file: 'x' })).rejects.toThrow(UsageError);
    await expect(run({ command: 'select 1', role: 'any', member: 'alpha' })).rejects.toThrow(UsageError);
    await expect(run({ command: 'select 1', password: true })).rejects.toThrow('use PGPASSWORD');
  });

  it('dsn: host and port of the leader, or of another member', async () => {
    const told = some.terminal();
    await dsn({ ...some.access('shop'), role: null, member: null }, told);
    await dsn({ ...some.access('shop'), role: 'replica', member: null }, told);
    expect(told.said).toEqual([`host=${url.hostname} port=${url.port}`, 'host=127.0.0.1 port=1']);
  });
});
