import { spawn } from 'node:child_process';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { agentConfig } from '../../../src/commands/agent.ts';
import { exitCodes } from '../../../src/commands/exit-code.ts';
import type { InitOptions } from '../../../src/commands/init/answers.ts';
import { init } from '../../../src/commands/init/init.ts';
import type { Terminal } from '../../../src/commands/terminal/terminal.ts';
import { writeOwned } from '../../sandbox/base-backup.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { type Address, startConsul } from '../../sandbox/consul-server.ts';
import { findConsul, findPostgres } from '../../sandbox/locate.ts';
import { type PostgresServer, startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { serverUser } from '../../sandbox/server-user.ts';
import { eventually } from '../../support/eventually.ts';

const root = fileURLToPath(new URL('../../../', import.meta.url));

/** A host as Debian's packages set it up, with a standby and a Consul agent; nobody has heard of slotkeeper. */
describe('init on real servers', () => {
  let sandbox: Sandbox;
  let consul: Address;
  let primary: PostgresServer;
  let standby: PostgresServer;
  const never = new AbortController().signal;
  const file = (name: string): string => join(sandbox.folder, 'etc', `${name}.yml`);

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    ({ address: consul } = await startConsul(sandbox, { consul: await findConsul(), mode: 'dev' }));
    const postgres = await findPostgres(undefined);
    primary = await startPrimary(sandbox, { name: 'first', postgres, layout: 'debian' });
    standby = await startStandby(sandbox, { name: 'second', postgres, layout: 'debian', upstream: primary });
    for (const server of [primary, standby]) await letIn(server, 'trust');
    await eventually(async () => (await primary.query('select from pg_stat_replication')).length === 1, {
      what: 'a standby that streams',
    });
  });
  afterAll(() => sandbox.close());

  /** Over the socket only the server's own user, as packages have it; `others`: how over TCP. */
  async function letIn(server: PostgresServer, others: string): Promise<void> {
    // Where we are not root the server runs as ourselves, who are not called like the role.
    const local = serverUser()?.name === 'postgres' ? 'peer' : 'trust';
    const lines = [`local all all ${local}`, 'host replication all 127.0.0.1/32 trust'];
    // The sandbox itself comes over TCP, to other databases, too.
    await writeOwned(
      join(server.configDir, 'pg_hba.conf'),
      [...lines, `host all keeper 127.0.0.1/32 ${others}`, 'host all all 127.0.0.1/32 trust', ''].join('\n'),
    );
    await server.query('select pg_reload_conf()');
  }

  interface Ended {
    readonly code: number | null;
    readonly out: string;
  }

  /** As somebody types it, or a script: nobody is there to be asked. */
  function slotkeeper(...words: readonly string[]): Promise<Ended> {
    return new Promise((resolve, reject) => {
      const child = spawn(process.execPath, [slotkeeperScript(), ...words], {
        cwd: root,
        env: { PATH: process.env['PATH'] },
        stdio: ['ignore', 'pipe', 'pipe'],
      });
      let out = '';
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', (chunk: Buffer) => void (out += chunk.toString()));
      child.on('error', reject);
      child.on('close', (code) => resolve({ code, out }));
    });
  }

  /** Other servers may run on this machine, so the port says which one is meant. */
  const optionsFor = (server: PostgresServer, over: Readonly<Record<string, string>> = {}): readonly string[] => {
    const options = { consul: `${consul.host}:${consul.port}`, port: String(server.port), ...over };
    return Object.entries(options).flatMap(([name, value]) => [`--${name}`, value]);
  };

  /**
   * Runs the agent of a file that init has written. It needs a process of its own: while a root agent opens a Unix socket, its whole
   * process has the server's uid, and the tests could not write their files.
   */
  async function startAgent(configFile: string): Promise<void> {
    const name = `agent-${basename(configFile, '.yml')}`;
    const args = [slotkeeperScript(), 'agent', configFile];
    await sandbox.spawn({ name, command: process.execPath, args, logFile: join(sandbox.folder, `${name}.log`) });
  }

  it.each<[string, Readonly<Record<string, string>>, number, RegExp]>([
    [
      'nothing tells the scope',
      {},
      exitCodes.usage,
      /could not detect the name of the cluster; specify it with --scope/,
    ],
    ['a scope that is none', { scope: 'a//b' }, exitCodes.usage, /--scope: "a\/\/b" is not allowed here/],
    ['an address that is none', { 'connect-address': 'x:y' }, exitCodes.usage, /--connect-address: "x:y" is not/],
    ['no such mode', { ha: 'lead' }, exitCodes.usage, /--ha: "lead" is neither observe nor manage/],
    ['no Consul', { consul: '127.0.0.1:1' }, exitCodes.consul, /ECONNREFUSED/],
    ['no server', { port: '1' }, exitCodes.failure, /no server on this host has port 1: start it first/],
    ['a role that nobody has', { username: 'nobody_has' }, exitCodes.failure, /nobody_has/],
  ])('%s: says so, and writes nothing', async (what, over, code, message) => {
    const scope = what === 'nothing tells the scope' ? {} : { scope: 'shop' };
    const ended = await slotkeeper('init', file('wrong'), '--yes', ...optionsFor(primary, { ...scope, ...over }));
    expect(ended.out).toMatch(message);
    expect(ended.code).toBe(code);
    expect(ended.out).not.toMatch(/\n\s+at /);
    await expect(stat(file('wrong'))).rejects.toThrow('ENOENT');
  });

  it('asks nobody who is not there', async () => {
    const { code, out } = await slotkeeper('init', file('wrong'), ...optionsFor(primary));
    expect(out).toContain('cannot ask questions without a terminal; use --yes to accept the detected values');
    expect(code).toBe(exitCodes.usage);
  });

  it('on the primary: writes a file with which the agent works, and says what comes next', async () => {
    const path = file('first');
    const { code, out } = await slotkeeper('init', '-c', path, '--yes', ...optionsFor(primary, { scope: 'shop' }));
    expect(out).toContain(`configuration: ${primary.configDir}/postgresql.conf`);
    expect(out).toContain('second (127.0.0.1) streams from it through the slot second');
    expect(out).toContain(`Wrote ${path}.`);
    expect(out.trimEnd().split('\n').at(-1)).toMatch(/^Next: .*slotkeeper agent .*first\.yml$/);
    expect(out).not.toContain('there is no leader');
    expect(out).not.toMatch(/\berror\b {3}(?!restapi)/);
    expect(code).toBe(exitCodes.ok);
    const { mode, gid } = await stat(path);
    expect(mode & 0o777).toBe(0o640);
    expect(gid).toBe(serverUser()?.gid ?? process.getgid?.());
    const { postgresql, ha, scope } = await agentConfig({ configFile: path, ha: null }, { env: {}, stop: never });
    expect({ ha, scope }).toEqual({ ha: 'observe', scope: 'shop' });
    expect(postgresql).toMatchObject({
      address: { host: primary.home, port: primary.port },
      dataDir: primary.dataDir,
      control: { binDir: primary.binDir },
    });
    await startAgent(path);
  });

  it('on a standby: knows the cluster by its data, and finds nothing wrong once its agent runs', async () => {
    const path = file('second');
    const words = ['init', '-c', path, '--yes', ...optionsFor(standby)];
    await eventually(async () => (await slotkeeper(...words)).code === exitCodes.ok, {
      what: 'the agent of the primary to have told Consul of its cluster',
      timeoutMs: 40_000,
    });
    const config = await agentConfig({ configFile: path, ha: null }, { env: {}, stop: never });
    expect(config.scope).toBe('shop');
    expect(config.name).not.toBe(
      (await agentConfig({ configFile: file('first'), ha: null }, { env: {}, stop: never })).name,
    );
    await startAgent(path);
    await eventually(async () => (await slotkeeper('doctor', path)).code === exitCodes.ok, {
      what: 'a doctor without an error',
      timeoutMs: 40_000,
    });
  });

  it('run again it changes nothing, and refuses to say something else unless it is forced', async () => {
    const path = file('first');
    const before = await readFile(path, 'utf8');
    const same = await slotkeeper('init', path, '--yes', ...optionsFor(primary, { scope: 'shop' }));
    expect(same).toMatchObject({ code: exitCodes.ok, out: expect.stringContaining('was not changed') as string });
    expect(same.out).toMatch(/Next: slotkeeper slots -c .*first\.yml\n$/);
    const other = await slotkeeper('init', path, '--yes', ...optionsFor(primary, { name: 'other' }));
    expect(other.code).toBe(exitCodes.failure);
    expect(other.out).toMatch(/name is .*, not other.*; use --force to overwrite it/);
    expect(await readFile(path, 'utf8')).toBe(before);
    const forced = await slotkeeper('init', path, '--yes', '--force', ...optionsFor(primary, { name: 'other' }));
    expect(forced.code).toBe(exitCodes.ok);
    expect(await readFile(path, 'utf8')).toMatch(/^name: other /m);
  });

  it('a file of a package, in which nothing is set, is none', async () => {
    await writeFile(file('packaged'), '# scope: the name of the cluster\n');
    const { code } = await slotkeeper('init', file('packaged'), '--yes', ...optionsFor(primary));
    expect(code).toBe(exitCodes.ok);
    expect(await readFile(file('packaged'), 'utf8')).toMatch(/^scope: shop /m);
  });

  describe('with a person', () => {
    const options = (more: Partial<InitOptions>): InitOptions => ({
      ...{ scope: null, name: null, connectAddress: null, ha: null, tokenFile: null, username: null, host: null },
      ...{ consul: `${consul.host}:${consul.port}`, port: primary.port, yes: false, force: false },
      configFile: file('asked'),
      ...more,
    });

    /** Somebody who answers these questions, each known by a word in it; to all others he presses Enter. */
    function person(answers: readonly (readonly [about: string, answer: string])[]) {
      const left = [...answers];
      const said: string[] = [];
      const terminal: Terminal = {
        ...{ columns: 80, colour: false, env: {}, onHangup: () => undefined, stop: never },
        out: (line) => said.push(line),
        err: (line) => said.push(line),
        readInput: () => Promise.resolve(''),
        confirm: (question) => {
          said.push(question);
          return Promise.resolve(false);
        },
        ask: (question, secret) => {
          const at = left.findIndex(([about]) => question.includes(about));
          const [answer] = at === -1 ? [] : left.splice(at, 1);
          said.push(question + (secret === 'secret' ? '' : (answer?.[1] ?? '')));
          return Promise.resolve(answer?.[1] ?? '');
        },
      };
      return { terminal, said };
    }

    it('takes what it suggests, and asks again after a wrong answer', async () => {
      const { terminal, said } = person([
        ['name of the cluster', 'a//b'],
        ['name of the cluster', ''],
        ["member's name", 'third'],
        ['promotes', 'me'],
      ]);
      expect(await init(options({}), terminal)).toBe(exitCodes.ok);
      expect(said.filter((line) => line.includes('The name of the cluster [shop]: '))).toHaveLength(2);
      expect(said).toContainEqual(expect.stringContaining('"a//b" is not allowed here'));
      expect(said).toContainEqual(expect.stringContaining('"me" is neither observe nor manage'));
      const config = await agentConfig({ configFile: file('asked'), ha: null }, { env: {}, stop: never });
      expect(config).toMatchObject({ scope: 'shop', name: 'third', ha: 'observe' });
    });

    it('leaves a file alone when the answer is no', async () => {
      const before = await readFile(file('asked'), 'utf8');
      const { terminal, said } = person([]);
      expect(await init(options({}), terminal)).toBe(exitCodes.ok);
      expect(said[0]).toContain('already exists. Overwrite it?');
      expect(await readFile(file('asked'), 'utf8')).toBe(before);
    });

    it('asks for a password that other members want, tries it, and shows it nowhere', async () => {
      await primary.query(`create role keeper superuser login password 'hush hush'`);
      await letIn(primary, 'scram-sha-256');
      const { terminal, said } = person([
        ['Password', 'wrong'],
        ['Password', 'hush hush'],
      ]);
      const over = { ha: 'manage', username: 'keeper', host: '127.0.0.1', name: 'fourth', force: true };
      expect(await init(options(over), terminal)).toBe(exitCodes.ok);
      const { postgresql } = await agentConfig({ configFile: file('asked'), ha: null }, { env: {}, stop: never });
      expect(postgresql.credentials).toMatchObject({ user: 'keeper', password: 'hush hush' });
      expect(said.join('\n')).not.toContain('hush');
    });

    it('saves a password from the environment in the default mode, too, and names the variables that it does not save', async () => {
      const { terminal, said } = person([]);
      const configFile = file('observed');
      const hba = join(primary.configDir, 'pg_hba.conf');
      await writeOwned(hba, `local all keeper trust\n${await readFile(hba, 'utf8')}`);
      await primary.query('select pg_reload_conf()');
      const over = { ha: 'observe', username: 'keeper', name: 'sixth', configFile, yes: true };
      const env = { PGPASSWORD: 'hush hush', PGSSLMODE: 'prefer' };
      expect(await init(options(over), { ...terminal, env })).toBe(exitCodes.ok);
      const { postgresql } = await agentConfig({ configFile, ha: null }, { env: {}, stop: never });
      expect(postgresql.credentials.password).toBe('hush hush');
      expect(said.join('\n')).toContain('the agent does not inherit PGSSLMODE; set sslmode in');
    });

    it.each([false, true])('keeps a password that pg_hba.conf does not let it test (--yes: %s)', async (yes) => {
      await letIn(primary, 'reject');
      const hba = join(primary.configDir, 'pg_hba.conf');
      await writeOwned(hba, `local all keeper trust\n${await readFile(hba, 'utf8')}`);
      await primary.query('select pg_reload_conf()');
      const { terminal, said } = person([['Password', 'hush hush']]);
      const configFile = file(`untested-${yes}`);
      const over = { ha: 'manage', username: 'keeper', name: 'fifth', configFile, yes };
      const env = yes ? { PGPASSWORD: 'hush hush' } : {};
      expect(await init(options(over), { ...terminal, env })).toBe(exitCodes.ok);
      const { postgresql } = await agentConfig({ configFile, ha: null }, { env: {}, stop: never });
      expect(postgresql.credentials.password).toBe('hush hush');
      expect(said.join('\n')).toContain('the password was saved but could not be tested');
    });
  });
});
