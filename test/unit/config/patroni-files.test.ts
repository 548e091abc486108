import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { configText } from '../../../src/commands/config/show-config.ts';
import { type AgentConfig, decodeAgentConfig, loadAgentConfig, type LoadedConfig } from '../../../src/config/agent.ts';
import { loadClusterAccess } from '../../../src/config/cluster-access.ts';
import type { Environment } from '../../../src/config/environment.ts';

/** Ends inside the section `postgresql`. */
const base = 'ha: manage\nscope: shop\nname: n1\nconsul: {}\npostgresql:\n  data_dir: /data\n';

const errorsOf = (loaded: LoadedConfig): string =>
  'problems' in loaded ? loaded.problems.map(({ what }) => what).join('\n') : '';
function configOf(loaded: LoadedConfig): AgentConfig {
  if ('problems' in loaded) throw new Error(errorsOf(loaded));
  return loaded.config;
}
const read = (more: string, env: Environment = {}): AgentConfig => configOf(decodeAgentConfig(base + more, env));
const refusal = (more: string): string => errorsOf(decodeAgentConfig(base + more, {}));
const stored = (dcs: string): unknown =>
  JSON.parse(read(`bootstrap:\n  dcs:\n    ${dcs}`).managed?.bootstrap?.dcs ?? '');

async function directory(files: Readonly<Record<string, string | Buffer>>): Promise<string> {
  const root = await mkdtemp(join(tmpdir(), 'slotkeeper-config-'));
  onTestFinished(() => rm(root, { recursive: true }));
  for (const [name, content] of Object.entries(files)) await writeFile(join(root, name), content);
  return root;
}

describe('YAML', () => {
  it.each([
    ['[off, No, YES, "off", n, oFF]', [false, false, true, 'off', 'n', 'oFF']],
    ['[1_048_576, 0750, 0x1F, 0b11, 1:30, -0, 0.50, 089, 1e3]', [1048576, 488, 31, 3, 90, 0, 0.5, '089', '1e3']],
    ['[!!str 5, !!int "5", 9007199254740993, 2020-01-01]', ['5', 5, '9007199254740993', '2020-01-01']],
    ['"a\nb"', 'a b'],
    ["'a'# comment", 'a'],
    ['[\n1, "a\n b",\n{c: 2}\n]', [1, 'a b', { c: 2 }]],
    ['{a: 1, <<: [{a: 2, b: 2}, {b: 3, c: 3}]}', { a: 1, b: 2, c: 3 }],
  ])('stores %j with its types', (source, x) => {
    expect(stored(`x: ${source}`)).toEqual({ x });
  });

  it('keeps the spelling of names and passwords', () => {
    const config = read('  authentication: {superuser: {username: no, password: 1_0}}\nname: 007');
    expect(config).toMatchObject({ name: '007', postgresql: { credentials: { user: 'no', password: '1_0' } } });
    expect(stored('slots: {010: {database: no, plugin: p}}')).toEqual({
      slots: { '010': { database: 'no', plugin: 'p' } },
    });
  });

  it('uses the last of duplicate keys, with a warning', () => {
    const config = read('  data_dir: /other');
    expect(config.postgresql.dataDir).toBe('/other');
    expect(config.notes).toEqual(['line 7, column 3: duplicate key postgresql.data_dir; the last value is used']);
  });

  it.each(['"hunter2', '!hunter2', '*hunter2', '{{ hunter2 }}', '"\\Uhunter2x"'])(
    'refuses %s without quoting it',
    (value) => {
      const message = refusal(`  authentication:\n    superuser:\n      password: ${value}`);
      expect(message).toMatch(/^line 9, column/);
      expect(message).not.toContain('hunter2');
    },
  );

  it('quotes strings that YAML 1.1 would read as something else', () => {
    expect(configText(['off', '1_0', '1:30', '=', 1e-7, false])).toBe(
      '- "off"\n- "1_0"\n- "1:30"\n- "="\n- 1.0e-7\n- false',
    );
  });
});

describe('forms that Patroni accepts', () => {
  const socket = (host: string): object => ({ postgresql: { address: { host } } });
  it.each<[string, object]>([
    ['restapi: {listen: ":81", connect_address: "a:81"}', { restapi: { listen: { host: '*', port: 81 } } }],
    ['restapi: {auth: "a:b:c"}', { restapi: { authentication: { username: 'a', password: 'b:c' } } }],
    ['restapi: {certfile: "", allowlist: ""}\ntags: []\nlog: ""', { restapi: { tls: null, allowlist: [] } }],
    ['scope: 15/main', { scope: '15/main' }],
    ['  name: inner\nname:', { name: 'inner' }],
    ['  listen: "[::1],127.0.0.1:1"', { postgresql: { listen: { hosts: ['::1', '127.0.0.1'] } } }],
    ['  listen: ":1"\n  connect_address: a:1', socket('/var/run/postgresql')],
    [
      '  use_unix_socket: on\nbootstrap: {dcs: {postgresql: {parameters: {unix_socket_directories: /s}}}}',
      socket('/s'),
    ],
    [
      '  superuser: {username: admin, password: ""}',
      { postgresql: { credentials: { user: 'admin', password: null } } },
    ],
    ['  pg_ctl_timeout: 1_000', { postgresql: { pgCtlTimeoutSeconds: 1000 } }],
    ['  remove_data_directory_on_rewind_failure:', { managed: { postgresql: { removeDataOnRewindFailure: false } } }],
    ['watchdog: {mode: Disabled}', { managed: { watchdog: { mode: 'off' } } }],
    [
      'tags: {nofailover: no, failover_priority: 5, backup: yes}',
      { tags: { failoverPriority: 5, raw: { backup: true } } },
    ],
  ])('%j', (more, expected) => {
    expect(read(more)).toMatchObject({ ...expected, unused: [] });
  });

  it('refuses an auth without a password, rather than leave the API open', () => {
    expect(refusal('restapi: {auth: hunter2}')).toBe('restapi.auth (line 7) is ***; allowed: user:password');
  });
});

describe('sources', () => {
  const variables = {
    PATRONI_SCOPE: 's',
    PATRONI_NAME: 'e',
    PATRONI_CONSUL_HOST: 'c',
    PATRONI_POSTGRESQL_DATA_DIR: '/d',
  };

  it('merges the YAML files of a directory in order', async () => {
    const root = await directory({ '10.yml': `${base}site: a`, '9.yaml': 'name: n2\nsite:', 'z.yml.bak': 'name: n3' });
    await mkdir(join(root, 'sub.yml'));
    await symlink('nobody', join(root, '.#10.yml'));
    expect(configOf(await loadAgentConfig(root, {}))).toMatchObject({ scope: 'shop', name: 'n2', site: null });
    await writeFile(join(root, '20.yml'), '\npostgresql: {listen: "a b"}');
    expect(errorsOf(await loadAgentConfig(root, {}))).toContain('postgresql.listen (20.yml, line 2)');
  });

  it('reads UTF-16', async () => {
    const root = await directory({ a: Buffer.from(`\ufeff${base}`, 'utf16le') });
    expect(configOf(await loadAgentConfig(join(root, 'a'), {})).scope).toBe('shop');
  });

  it('needs no file if the environment is complete', async () => {
    const missing = join(await directory({}), 'missing');
    expect(configOf(await loadAgentConfig(missing, variables)).name).toBe('e');
    expect(errorsOf(await loadAgentConfig(missing, { PATRONI_SCOPE: 's' }))).toMatch(
      /could not read the file[^]*name is missing/,
    );
  });

  it('lets PATRONI_CONFIGURATION replace a missing file and the other variables', async () => {
    const missing = join(await directory({}), 'missing');
    const env = { PATRONI_CONFIGURATION: base, PATRONI_NAME: 'e' };
    expect(configOf(await loadAgentConfig(missing, env))).toMatchObject({ name: 'n1', unused: ['PATRONI_NAME'] });
    expect(read('', env)).toMatchObject({ name: 'e', unused: ['PATRONI_CONFIGURATION'] });
    const options = { configFile: null, consul: null, scope: null, namespace: null, tokenFile: null };
    expect(await loadClusterAccess(options, env, missing)).toMatchObject({ access: { scope: 'shop' } });
    expect(await loadClusterAccess({ ...options, consul: 'other' }, env, missing)).toHaveProperty('problems');
  });

  it('reports variables that it does not read', () => {
    const env = { PATRONI_THREAD_POOL_SIZE: '5', PATRONI_CONSUL_TOKN: 'x' };
    expect(read('', env).unused).toEqual(Object.keys(env));
  });
});

describe('limits of a file', () => {
  const nested = (depth: number): string => `x: ${'['.repeat(depth)}${']'.repeat(depth)}`;
  const doubling = Array.from({ length: 40 }, (_, i) => `a${i + 1}: &a${i + 1} [*a${i}, *a${i}]`).join('\n');

  it.each([
    ['size', `# ${'é'.repeat(300_000)}`, 'limit of 512 KiB'],
    ['nesting', nested(64), 'more than 64 levels'],
    ['nesting that would exhaust the stack', `x:\n${'- '.repeat(50_000)}`, 'more than 64 levels'],
    ['entries', `x: [${'1,'.repeat(50_000)}]`, 'limit of 50000 keys'],
    ['expanding aliases', `a0: &a0 1\n${doubling}`, 'limit of 50000 keys'],
    ['a circular alias', 'x: &a {y: *a}', 'refers to a value that contains it'],
  ])('refuses %s', { timeout: 60_000 }, (_, more, message) => {
    expect(refusal(more)).toContain(message);
  });

  it('accepts the deepest nesting allowed', () => {
    expect(read(nested(63)).unused).toEqual(['x']);
  });

  it('lists a hundred errors', () => {
    expect(refusal('x: "\\q"\n'.repeat(500)).split('\n')).toHaveLength(101);
  });
});
