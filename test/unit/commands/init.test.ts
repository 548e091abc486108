import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Answers, configFileText, settingsFor } from '../../../src/commands/init/config-file.ts';
import type { Found } from '../../../src/commands/init/found.ts';
import { summaryLines } from '../../../src/commands/init/init.ts';
import type { Introduction } from '../../../src/commands/init/postgres/introduction.ts';
import { byAutoctl, byUnit } from '../../../src/commands/init/server-commands.ts';
import { haBeside, suggestedHost, suggestedName, suggestedScope } from '../../../src/commands/init/suggestions.ts';
import { type AgentConfig, decodeAgentConfig } from '../../../src/config/agent.ts';
import { mistakeIn } from '../../../src/config/check-setting.ts';
import { type ClusterKeys, noKeys } from '../../../src/domain/cluster.ts';
import { listeningIn } from '../../../src/postgres/connection/local-sockets.ts';
import { unitOf } from '../../../src/postgres/control/server-unit.ts';
import { key, member } from './some-cluster.ts';

const says: Introduction = {
  versionNum: 160_004,
  role: 'primary',
  systemIdentifier: '7123',
  clusterName: '',
  dataDir: '/var/lib/postgresql/16/main',
  configFile: '/etc/postgresql/16/main/postgresql.conf',
  hbaFile: '/etc/postgresql/16/main/pg_hba.conf',
  listenAddresses: '*',
  port: 5432,
  socketFolders: '/var/run/postgresql',
  upstream: null,
  standbys: [],
  manager: null,
};

function found(server: Partial<Introduction> = {}, more: Partial<Found> = {}): Found {
  return {
    server: {
      says: { ...says, ...server },
      socketFolder: '/var/run/postgresql',
      username: 'postgres',
      password: null,
      binDir: '/usr/lib/postgresql/16/bin',
      account: null,
    },
    hostName: 'db1.example.org',
    addresses: ['10.0.0.1', '192.168.7.1'],
    clusters: new Map(),
    ...more,
  };
}

/** A cluster in Consul whose members are at these addresses. */
function cluster(identifier: string, members: Readonly<Record<string, string>>): ClusterKeys {
  const keys = Object.entries(members).map(
    ([name, address]) => [name, key(member({ connUrl: `postgres://${address}/postgres` }))] as const,
  );
  return { ...noKeys, initialize: key(identifier), members: new Map(keys) };
}

const consul = (text: string): AgentConfig['consul'] => {
  const read = decodeAgentConfig(`scope: a\nname: b\nconsul: ${text}\npostgresql: {data_dir: /}`, {});
  if ('problems' in read) throw new Error(JSON.stringify(read.problems));
  return read.config.consul;
};

describe('what init finds out', () => {
  it('the name of the cluster: as Consul knows its data, else as its server calls itself', () => {
    const clusters = new Map([
      ['shop', cluster('7123', {})],
      ['other', cluster('99', {})],
    ]);
    expect(suggestedScope(found({ clusterName: 'web' }, { clusters }))).toBe('shop');
    expect(suggestedScope(found({ clusterName: 'web' }))).toBe('web');
    // Another cluster's, and what Debian's packages call every one.
    expect(suggestedScope(found({ clusterName: 'other', systemIdentifier: '5' }, { clusters }))).toBeNull();
    expect(suggestedScope(found({ clusterName: '16/main' }))).toBeNull();
  });

  it.each([
    ['the host', {}, 'db1'],
    ['as Consul has it', { primary: '10.0.0.1:5432', db1: '10.0.0.2:5432' }, 'primary'],
    ['another host of that name', { db1: '10.0.0.2:5432' }, 'db1.example.org'],
    ['a second server here', { db1: '10.0.0.1:5433', 'db1.example.org': '10.0.0.9:5432' }, 'db1-5432'],
  ])('the name of the member: %s', (_what, members, name) => {
    expect(suggestedName(found({}, { clusters: new Map([['shop', cluster('7123', members)]]) }), 'shop')).toBe(name);
  });

  it.each([
    ['*', '10.0.0.1'],
    ['0.0.0.0', '10.0.0.1'],
    ['localhost, 192.168.7.1', '192.168.7.1'],
    ['db1.internal', 'db1.internal'],
    ['localhost', 'localhost'],
    ['', 'localhost'],
  ])('the address for others, where the server listens on "%s": %s', (listenAddresses, host) => {
    expect(suggestedHost(found({ listenAddresses }))).toBe(host);
  });

  it('tells it all', () => {
    const standbys = [
      { name: 'db2', address: '10.0.0.2', slot: 'db2' },
      // What Debian's packages call every server.
      { name: '16/main', address: '10.0.0.3', slot: 'db3' },
    ];
    const clusters = new Map([['shop', { ...cluster('7123', {}), leader: key('db1', { session: 's' }) }]]);
    expect(summaryLines(found({ standbys, manager: 'repmgr' }, { clusters }))).toEqual([
      'PostgreSQL 16.4, a primary, at /var/run/postgresql, port 5432',
      '  data:          /var/lib/postgresql/16/main',
      '  configuration: /etc/postgresql/16/main/postgresql.conf',
      '  db2 (10.0.0.2) streams from it through the slot db2',
      '  10.0.0.3 streams from it through the slot db3',
      'repmgr manages this cluster. slotkeeper follows whichever server it promotes.',
      'Found the cluster in Consul: shop, leader db1',
    ]);
  });
});

describe('the systemd unit of a server', () => {
  let folder = '';
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
    await writeFile(join(folder, 'postmaster.pid'), '7\n/data\n');
    await mkdir(join(folder, '7'));
  });
  afterAll(() => rm(folder, { recursive: true }));

  it.each([
    ['0::/system.slice/system-postgresql.slice/postgresql@15-main.service\n', 'postgresql@15-main.service'],
    ['4:memory:/\n1:name=systemd:/system.slice/postgresql-16.service\n', 'postgresql-16.service'],
    ['0::/system.slice/patroni.service\n', null],
    ['0::/user.slice/user-0.slice/session-1.scope\n', null],
  ])('%j: %s', async (groups, unit) => {
    await writeFile(join(folder, '7', 'cgroup'), groups);
    expect(await unitOf(folder, folder)).toBe(unit);
  });

  it('is not known where the server does not run here', async () => {
    expect(await unitOf(join(folder, 'absent'), folder)).toBeNull();
  });
});

describe('the file that init writes', () => {
  const answers = (more: Partial<Answers> = {}): Answers => ({
    ...{ scope: 'shop', name: 'db1', ha: 'observe', host: '10.0.0.1', port: 5432, restPort: 8008 },
    ...{ consul: consul('{}'), server: found().server, password: null, passfile: null, commands: null },
    ...more,
  });
  const read = (text: string): AgentConfig => {
    const loaded = decodeAgentConfig(text, {});
    if ('problems' in loaded) throw new Error(loaded.problems.map(({ what }) => what).join('\n'));
    const notes = loaded.config.consul.verify ? [] : [expect.stringContaining('consul.verify')];
    expect(loaded.config).toMatchObject({ unused: [], notes });
    return loaded.config;
  };

  it('is short, and says of each setting what it is', () => {
    const text = configFileText(settingsFor(answers()));
    expect(text).toBe(`# Written by slotkeeper init. To list all settings, run: slotkeeper settings

scope: shop                             # the name of the cluster
name: db1                               # the name of this member
consul:
  host: 127.0.0.1:8500                  # the Consul client agent on this host
restapi:
  listen: 0.0.0.0:8008                  # the listen address for REST
  connect_address: 10.0.0.1:8008        # its address for other hosts
  allowlist_include_members: true       # allow changes from cluster members
postgresql:
  listen: "*:5432"                      # the server's listen address
  connect_address: 10.0.0.1:5432        # its address for other hosts
  data_dir: /var/lib/postgresql/16/main # the server's data directory
  bin_dir: /usr/lib/postgresql/16/bin   # the directory of PostgreSQL's programs
  # the agent connects over the server's socket
  use_unix_socket: true
`);
    expect(read(text)).toMatchObject({
      ...{ scope: 'shop', name: 'db1', ha: 'observe', namespace: 'service' },
      postgresql: { address: { host: '/var/run/postgresql', port: 5432 }, credentials: { user: 'postgres' } },
    });
  });

  it('lets systemd start and stop a server that it runs', () => {
    const text = configFileText(settingsFor(answers({ commands: byUnit('postgresql@15-main.service') })));
    expect(read(text).postgresql.control).toEqual({
      kind: 'commands',
      start: ['/bin/sh', '-c', 'systemctl start postgresql@15-main.service'],
      stop: ['/bin/sh', '-c', 'systemctl stop postgresql@15-main.service'],
    });
  });

  it('puts a server that pg_autoctl runs into maintenance before it is stopped', () => {
    expect(byAutoctl("/srv/it's", '/usr/lib/postgresql/16/bin')).toEqual({
      start: String.raw`pg_autoctl disable maintenance --pgdata '/srv/it'\''s'`,
      stop: String.raw`pg_autoctl enable maintenance --pgdata '/srv/it'\''s' && /usr/lib/postgresql/16/bin/pg_ctl stop -m fast -D '/srv/it'\''s'`,
    });
  });

  it('has nothing of what holds anyway', () => {
    const server = found({ listenAddresses: 'localhost' }).server;
    const names = settingsFor(answers({ host: 'localhost', server })).map(([name]) => name);
    expect(names).toEqual([
      ...['scope', 'name', 'consul.host', 'postgresql.data_dir', 'postgresql.bin_dir', 'postgresql.use_unix_socket'],
    ]);
  });

  it('is read as it was meant, whatever the answers hold', () => {
    const server = { ...found({ listenAddresses: '::1, 10.0.0.1', port: 5433 }).server, username: 'keeper' };
    const text = configFileText(
      settingsFor(
        answers({
          ...{ scope: 'yes', name: '007', host: 'fd00::1', port: 6432, restPort: 8010, password: 'a: #b "c\' \\' },
          consul: consul('{url: "https://consul.example:8501", token_file: /t, cacert: /ca, verify: false, dc: eu}'),
          ha: 'manage',
          server: { ...server, socketFolder: '/srv/sockets' },
          passfile: '/home/x/.pgpass',
        }),
      ),
    );
    expect(read(text)).toMatchObject({
      ...{ scope: 'yes', name: '007', ha: 'manage' },
      consul: { host: 'consul.example', port: 8501, scheme: 'https', tokenFile: '/t', cacert: '/ca', verify: false },
      restapi: { listen: { host: '0.0.0.0', port: 8010 }, connectAddress: { host: 'fd00::1', port: 8010 } },
      postgresql: {
        listen: { hosts: ['::1', '10.0.0.1'], port: 5433 },
        connectAddress: { host: 'fd00::1', port: 6432 },
        address: { host: '/srv/sockets', port: 5433 },
        credentials: { user: 'keeper', password: 'a: #b "c\' \\', passfile: '/home/x/.pgpass' },
      },
    });
  });

  it('leaves it to a Patroni to lead, unless somebody wants it otherwise', () => {
    expect(haBeside('patroni', null)).toBe('beside');
    expect(haBeside('patroni', 'manage')).toBe('manage');
    expect(haBeside('repmgr', null)).toBe('observe');
    expect(read(configFileText(settingsFor(answers({ ha: 'beside' }))))).toMatchObject({ ha: 'beside' });
  });
});

it('an answer is held against the rules of its setting', () => {
  expect(mistakeIn('scope', 'shop')).toBeNull();
  expect(mistakeIn('scope', 'a/')).toContain('leading or trailing slashes');
  expect(mistakeIn('postgresql.connect_address', '10.0.0.1')).toBeNull();
  expect(mistakeIn('postgresql.connect_address', '10.0.0.1:x')).toBe('host:port');
});

it('finds the sockets on which servers listen in the table of the system', () => {
  const table = [
    'Num       RefCount Protocol Flags    Type St Inode Path',
    '0000000000000000: 00000002 00000000 00010000 0001 01 21101 /var/run/postgresql/.s.PGSQL.5432',
    '0000000000000000: 00000003 00000000 00000000 0001 03 21102 /var/run/postgresql/.s.PGSQL.5432',
    '0000000000000000: 00000002 00000000 00010000 0001 01    77 /srv/my data/.s.PGSQL.5433',
    '0000000000000000: 00000002 00000000 00010000 0001 01 21104 @/tmp/.X11-unix/X0',
    '0000000000000000: 00000003 00000000 00000000 0001 03 21105',
  ].join('\n');
  expect(listeningIn(table)).toEqual([
    { folder: '/var/run/postgresql', port: 5432 },
    { folder: '/srv/my data', port: 5433 },
  ]);
});
