import { execFile } from 'node:child_process';
import { createPrivateKey } from 'node:crypto';
import { chown, mkdir, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { identifiers, sql } from '../../../src/base/command.ts';
import { connect } from '../../../src/postgres/connection/client.ts';
import { targetOf } from '../../../src/postgres/connection/libpq.ts';
import { readSsl, sslModes } from '../../../src/postgres/connection/ssl-options.ts';
import { redact } from '../../../src/base/redact.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { awkwardNames } from '../../support/awkward-names.ts';
import { makeAuthority, type Authority, type KeyPair } from '../../support/certificates.ts';
import { eventually } from '../../support/eventually.ts';
import { completePostgres } from '../../support/majors.ts';
import { testWhere } from '../../support/where.ts';
import { allowed, managedMember, passwords, role, upstreamOf, type ManagedMember } from './managed-members.ts';
import { never } from './servers.ts';

const run = promisify(execFile);
const passphrase = "the key's #secret";
const question = `SELECT CASE WHEN client_dn IS NOT NULL THEN 'certificate' WHEN ssl THEN 'tls' ELSE 'plain' END
  FROM pg_stat_ssl WHERE pid = pg_backend_pid()`;
const hba = [
  'host all admin,either 127.0.0.1/32 scram-sha-256',
  'hostssl all only_tls 127.0.0.1/32 scram-sha-256',
  'hostnossl all only_plain 127.0.0.1/32 scram-sha-256',
  'host all trusted 127.0.0.1/32 trust',
  'host all cleartext 127.0.0.1/32 password',
  'hostssl all,replication streamer,rewinder 127.0.0.1/32 scram-sha-256 clientcert=verify-ca',
];

/** Every combination of one value for each option. */
function matrix(options: Readonly<Record<string, readonly string[]>>): readonly string[] {
  return Object.entries(options).reduce(
    (rows, [name, values]) => rows.flatMap((row) => values.map((value) => `${row} ${name}=${value}`)),
    [''],
  );
}

describe.each((await completePostgres()).slice(-1))('connections compared with psql $version', (postgres) => {
  let sandbox: Sandbox;
  let one: ManagedMember;
  let authority: Authority;
  let usual: KeyPair;
  let generation = 0;

  const at = (name: string): string => join(one.home, name);
  const put = async (name: string, text: string): Promise<void> => {
    const { uid, gid } = await stat(one.home);
    await mkdir(dirname(at(name)), { recursive: true });
    await writeFile(at(name), text, { mode: 0o600 });
    await chown(at(name), uid, gid);
  };
  const tlsParameters = (): Readonly<Record<string, string>> => ({
    ssl: 'on',
    ssl_ca_file: at('ca'),
    ssl_cert_file: at(`server-${generation}`),
    ssl_key_file: at(`server-${generation}`),
  });
  const serve = async ({ cert, key }: KeyPair, ssl = 'on'): Promise<void> => {
    const name = `server-${++generation}`;
    await put(name, cert + key);
    await one.server.configure({ ...one.plan(undefined, { ...tlsParameters(), ssl }), hba }, never);
    await eventually(async () => (await one.query('show ssl_cert_file'))[0]?.['ssl_cert_file'] === at(name), {
      what: 'the reload',
    });
  };
  const conninfo = (row: string): string => `host=127.0.0.1 port=${one.port} dbname=postgres user=trusted ${row}`;
  const ours = async (row: string, env: Readonly<Record<string, string>>): Promise<unknown> => {
    const { addresses, credentials } = await targetOf(conninfo(row), env);
    const connection = await connect(
      addresses[0]!,
      credentials,
      { connectTimeoutMs: 30_000, statementTimeoutMs: 0 },
      never,
    );
    return (await connection.answersTo(question, never).finally(() => connection.close()))[0]?.rows[0]?.[0];
  };
  /** Resolves to the distinct outcomes, so that a matrix cannot pass by failing everywhere. */
  const compare = async (rows: readonly string[], home = 'empty'): Promise<readonly string[]> => {
    const env = { HOME: at(home), SSL_CERT_FILE: at('ca'), PGPASSWORD: 'word', PGSERVICEFILE: at('services') };
    vi.stubEnv('HOME', env.HOME).stubEnv('SSL_CERT_FILE', env.SSL_CERT_FILE);
    const outcomes = new Set<string>();
    for (const row of rows) {
      const psql = run(join(postgres.binDir, 'psql'), ['-XAtw', '-c', question, conninfo(row)], { env });
      const [expected, actual] = await Promise.all([
        psql.then(
          ({ stdout }) => stdout.trim(),
          () => 'fails',
        ),
        ours(row, env).catch(() => 'fails'),
      ]);
      expect.soft(actual, `${home}:${row}`).toBe(expected);
      outcomes.add(expected);
    }
    vi.unstubAllEnvs();
    return [...outcomes].sort();
  };

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    one = await managedMember(sandbox, postgres, 'one');
    await one.server.bootstrap(one.plan(), allowed, never);
    for (const name of ['either', 'only_tls', 'only_plain', 'trusted', 'cleartext'])
      await one.query(`create role ${name} login password 'word'`);
    authority = makeAuthority(sandbox.folder, 'ours');
    const other = makeAuthority(sandbox.folder, 'other');
    usual = authority.issue('db.test');
    const { cert, key } = authority.issue('client');
    const locked = createPrivateKey(key).export({ type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase });
    const [clean, revoked] = [authority.revoke([]), authority.revoke([usual])];
    const files = {
      ...{ ca: authority.cert, other: other.cert, blank: '', cert, key, locked, clean, revoked },
      foreign: other.revoke([]),
      both: other.revoke([]) + clean,
      'clean.d/list.crl': clean,
      'revoked.d/list.crl': revoked,
      'good/.postgresql/root.crt': authority.cert,
      'good/.postgresql/postgresql.crt': cert,
      'good/.postgresql/postgresql.key': key,
      'wrong/.postgresql/root.crt': other.cert,
      'listed/.postgresql/root.crt': authority.cert,
      'listed/.postgresql/root.crl': revoked,
      services: `[right]\nsslpassword=${passphrase}\n[wrong]\nsslpassword=other\n`,
    };
    for (const [name, text] of Object.entries(files)) await put(name, text);
    await run('openssl', ['rehash', at('clean.d'), at('revoked.d')]);
    await serve(usual);
  });
  afterAll(() => sandbox.close());

  test('sslmode and pg_hba.conf', async () => {
    const rows = matrix({ sslmode: sslModes, user: ['either', 'only_tls', 'only_plain'], sslrootcert: [at('ca')] });
    expect(await compare(rows)).toEqual(['fails', 'plain', 'tls']);
  });

  test('a wrong password is reported as such, whichever attempt finds it', async () => {
    for (const row of matrix({ sslmode: ['allow', 'prefer'], user: ['only_tls', 'only_plain'] }))
      await expect(ours(row, { PGPASSWORD: 'wrong' })).rejects.toMatchObject({ sqlstate: '28P01' });
  });

  test('root certificates', async () => {
    const rows = matrix({ sslmode: sslModes, sslrootcert: ["''", ...['other', 'absent', 'blank'].map(at)] });
    expect(await compare(rows)).toEqual(['fails', 'plain', 'tls']);
  });

  test('without a root certificate, the CAs of Node.js verify the server', async () => {
    const source = (name: string): string => new URL(`../../../src/postgres/connection/${name}`, import.meta.url).href;
    const script = `
      const { connect } = await import('${source('client.ts')}');
      const { targetOf } = await import('${source('libpq.ts')}');
      for (const row of process.argv.slice(1)) {
        const { addresses, credentials } = await targetOf(row, {});
        const limits = { connectTimeoutMs: 30000, statementTimeoutMs: 0 };
        const opened = await connect(addresses[0], credentials, limits, new AbortController().signal).catch(() => null);
        console.log(opened === null ? 'fails' : 'connects');
        await opened?.close();
      }`;
    const rows = ['db.test', 'other.test', `db.test sslrootcert=${at('absent')}`].map((rest) =>
      conninfo(`sslmode=verify-full hostaddr=127.0.0.1 host=${rest}`),
    );
    const env = { HOME: at('empty'), NODE_EXTRA_CA_CERTS: at('ca') };
    const { stdout } = await run(process.execPath, ['--import', 'tsx', '--input-type=module', '-e', script, ...rows], {
      env,
    });
    expect(stdout.trim().split('\n')).toEqual(['connects', 'fails', 'fails']);
    await expect(ours('sslmode=verify-ca', {})).rejects.toThrow(/certificate/);
  });

  // Older versions of libpq ignore HOME, and compare IP addresses differently.
  testWhere(postgres.major >= 15)('files in ~/.postgresql', async () => {
    const rows = matrix({ sslmode: ['prefer', 'require', 'verify-full'] });
    expect(await compare(rows, 'good')).toEqual(['certificate']);
    for (const home of ['wrong', 'listed']) expect(await compare(rows, home)).toEqual(['fails', 'plain']);
  });

  test('revocation lists', async () => {
    const base = { sslmode: ['prefer', 'verify-ca'], sslrootcert: [at('ca')] };
    const files = matrix({ ...base, sslcrl: ['clean', 'revoked', 'foreign', 'both', 'absent'].map(at) });
    const folders =
      postgres.major < 14 ? [] : matrix({ ...base, sslcrldir: ['clean.d', 'revoked.d', 'absent'].map(at) });
    expect(await compare([...files, ...folders, `sslcrl=${at('revoked')}`])).toEqual(['fails', 'plain', 'tls']);
  });

  test('client certificates and sslpassword', async () => {
    const keys = { sslcert: [at('cert')], sslkey: ['key', 'locked', 'absent'].map(at), service: ['right', 'wrong'] };
    const rows = [...matrix({ sslmode: ['prefer', 'require'], ...keys }), `sslcert=${at('absent')}`];
    expect(await compare(rows)).toEqual(['certificate', 'fails', 'plain', 'tls']);
  });

  test('channel binding', async () => {
    const user = ['either', 'only_plain', 'only_tls', 'trusted', 'cleartext'];
    const rows = matrix({ channel_binding: ['disable', 'require'], sslmode: ['allow', 'prefer'], user });
    expect(await compare(rows)).toEqual(['fails', 'plain', 'tls']);
  });

  testWhere(postgres.major >= 17)("direct negotiation, protocol versions and the system's authorities", async () => {
    const options = ['sslnegotiation=direct', 'sslrootcert=system', 'ssl_min_protocol_version=TLSv1.3'];
    const rows = options.flatMap((option) => [option, `${option} sslmode=require`]);
    expect(await compare(rows)).toEqual(['fails', 'tls']);
  });

  testWhere(postgres.major >= 15)('names in the certificate', async () => {
    const host = ['127.0.0.1', 'DB.test', 'a.db.test'];
    const rows = matrix({ host, hostaddr: ['127.0.0.1'], sslmode: ['verify-full'], sslrootcert: [at('ca')] });
    for (const [name, alternatives] of [
      ['127.0.0.1', ''],
      ['127.0.0.1', 'DNS:d*.test'],
      ['127.0.0.1', 'IP:127.0.0.2,DNS:*.test'],
      ['db.test', 'DNS:127.0.0.1'],
      ['db.test', 'IP:127.0.0.1'],
    ] as const) {
      await serve(authority.issue(name, { alternatives }));
      expect(await compare(rows)).toEqual(['fails', 'tls']);
    }
  });

  test('a server without TLS', async () => {
    await serve(usual, 'off');
    expect(await compare(matrix({ sslmode: sslModes }))).toEqual(['fails', 'plain']);
  });

  test('psql reads every name back from suggested SQL', async () => {
    const statements = awkwardNames.map(
      (name) => sql`SELECT to_json(t) FROM (SELECT ${name} AS ${identifiers([name])}) t;`,
    );
    await put('advice.sql', redact(statements.map(({ text }) => text).join('\n')));
    const args = ['-XAtw', '-f', at('advice.sql'), conninfo('client_encoding=UTF8')];
    const { stdout } = await run(join(postgres.binDir, 'psql'), args);
    expect(stdout.trim().split('\n')).toEqual(awkwardNames.map((name) => JSON.stringify({ [name]: name })));
  });

  test('pg_basebackup, streaming and pg_rewind use an encrypted key and the revocation list', async () => {
    await serve(usual);
    const memberWith = (list: string): Promise<ManagedMember> => {
      const options: Readonly<Record<string, string>> = {
        ...{ sslmode: 'verify-ca', sslrootcert: at('ca'), sslcrl: at(list), channel_binding: 'require' },
        ...{ sslcert: at('cert'), sslkey: at('locked'), sslpassword: passphrase },
      };
      const ssl = readSsl((name) => options[name]);
      return managedMember(sandbox, postgres, list, {
        replication: { ...role('streamer', passwords.replication), ssl },
        rewind: { ...role('rewinder', passwords.rewind), ssl },
      });
    };
    await expect((await memberWith('revoked')).server.clone(upstreamOf(one), one.url, never)).rejects.toThrow(
      /verify failed/,
    );
    const two = await memberWith('clean');
    await two.server.clone(upstreamOf(one), one.url, never);
    expect(await two.server.copyObstacle(upstreamOf(one), never)).toBeNull();
    await two.server.start(two.plan(one), null, never);
    const streams = "select from pg_stat_replication where state = 'streaming' and application_name = 'clean'";
    await eventually(async () => (await one.query(streams)).length > 0, { what: 'streaming' });
    await two.server.stop('fast', never);
    await two.server.rewind(upstreamOf(one), one.url, never);
  });
});
