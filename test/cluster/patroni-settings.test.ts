import { chmod, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { writeOwned } from '../sandbox/base-backup.ts';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { askAgent, slotsOn, timeoutMs, untilSlots } from '../support/cluster-state.ts';
import { slotkeeper, twoStandbys, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { isCiSelection } from '../support/extent.ts';
import { managedMajors } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';
import { editFile } from '../support/member-file.ts';

const trusted = ['local all all trust', 'host all all 127.0.0.1/32 trust', 'host replication all 127.0.0.1/32 trust'];

/** Records its user and arguments. As a replica method it also makes the copy. */
const script = (events: string, binDir: string): string => `#!/bin/sh
echo "$(id -u) $*" >> '${events}'
[ "$1" = copy ] || exit 0
for word; do case $word in --datadir=*) data=\${word#*=};; --connstring=*) source=\${word#*=};; esac; done
exec '${binDir}/pg_basebackup' --no-sync --checkpoint=fast -D "$data" -d "$source"
`;

const untilEqual = (what: string, read: () => Promise<unknown>, expected: unknown): Promise<unknown> =>
  eventually(
    async () => {
      expect(await read()).toEqual(expected);
      return true;
    },
    { what, timeoutMs },
  );

function untilRole({ name, server }: SandboxMember, role: string): Promise<unknown> {
  const query = `select current_setting('site.role', true) as parameter,
    (select user_name[1] from pg_hba_file_rules where auth_method = 'reject') as rejected,
    pg_read_file('pg_ident.conf') as ident`;
  const expected = [{ parameter: role, rejected: `not_on_${role}`, ident: `${role} a b\n` }];
  return untilEqual(`the settings of a ${role} on ${name}`, () => server.query(query), expected);
}

function settingsOf(role: string): Record<string, unknown> {
  return {
    [`parameters_${role}`]: { 'site.role': role },
    [`pg_hba_${role}`]: [`host all not_on_${role} all reject`, ...trusted],
    [`pg_ident_${role}`]: [`${role} a b`],
  };
}

describe("Patroni's settings on real servers", { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    ha: 'manage',
    major: Math.min(...managedMajors()),
    members: twoStandbys,
    settings: { log_line_prefix: '%m [%p] %h ' },
  });
  const members = () => ['alpha', 'beta', 'gamma'].map((name) => cluster().member(name)) as Trio;
  type Trio = [SandboxMember, SandboxMember, SandboxMember];
  const eventsFile = (): string => join(cluster().member('alpha').server.home, 'events');
  const events = async (): Promise<string> => readFile(eventsFile(), 'utf8');
  const untilRun = (words: string): Promise<unknown> =>
    eventually(async () => (await events()).includes(` ${words}`), { what: `the command ${words}`, timeoutMs });
  const switchover = async (from: SandboxMember, to: SandboxMember, among: readonly string[]): Promise<void> => {
    await slotkeeper(from, 'switchover', '--force', '--leader', from.name, '--candidate', to.name);
    expect(await untilWhole(cluster(), among)).toBe(to.name);
  };
  const orders = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };

  test("members use the cluster's replica method and callbacks, and the settings of their roles", async () => {
    const [alpha, beta, gamma] = members();
    const hook = join(alpha.server.home, 'hook');
    await writeOwned(hook, script(eventsFile(), alpha.server.binDir));
    await writeOwned(eventsFile(), '');
    await chmod(hook, 0o700);
    await cluster().configure({
      max_timelines_history: 1,
      slots: { west: { type: 'physical' } },
      ignore_slots: [{ name: 'ignored' }],
      // On every major, as by default below 16, undeclared slots are then not followed.
      failover_slots: { method: 'file_copy' },
      postgresql: {
        parameters: { hot_standby: 'on' },
        ...settingsOf('primary'),
        ...settingsOf('replica'),
        callbacks: { on_start: hook, on_role_change: hook },
        pre_promote: `${hook} fence`,
        before_stop: `${hook} drain`,
        create_replica_methods: ['scripted'],
        scripted: { command: `${hook} copy` },
      },
    });
    await editFile(gamma, ({ postgresql }) => {
      Object.assign(postgresql, { proxy_address: '127.0.0.1:6432', use_unix_socket_repl: true, colour: 'red' });
    });
    await cluster().startAgents('alpha');
    await untilWhole(cluster(), ['alpha']);
    await cluster().startAgents('beta', 'gamma');
    await untilWhole(cluster());

    await Promise.all([untilRole(alpha, 'primary'), untilRole(beta, 'replica')]);
    for (const words of ['copy --scope=test --role=replica', 'on_start primary test', 'on_start replica test'])
      await untilRun(words);
    expect(await events()).not.toMatch(/^0 /m);
    expect((await cluster().read()).members.get('gamma')?.value?.proxyUrl).toBe('postgres://127.0.0.1:6432/postgres');
    expect(await gamma.agent.log()).toMatch(/WARNING: .* no effect .*: postgresql\.colour$/m);
  });

  test('a failover runs the hooks and swaps the settings, and the former primary drops its unfollowed slots', async () => {
    const [alpha, beta, gamma] = members();
    await gamma.agent.stop();
    for (const slot of ['stray', 'ignored'])
      await alpha.server.query(`select pg_create_logical_replication_slot('${slot}', 'test_decoding')`);
    const unprotected = async () => [...((await cluster().read()).status?.value?.extras?.unprotected.keys() ?? [])];
    await untilEqual('the report of the undeclared slot', unprotected, ['stray']);
    await alpha.agent.stop();
    await untilWhole(cluster(), ['beta']);
    await alpha.agent.start();
    await untilWhole(cluster(), ['alpha', 'beta']);

    for (const words of ['drain', 'fence', 'on_role_change primary test']) await untilRun(words);
    await Promise.all([untilRole(beta, 'primary'), untilRole(alpha, 'replica')]);
    await untilSlots(alpha.server, { lacks: ['stray'] });
    expect([...(await slotsOn(alpha.server)).keys()]).toContain('ignored');
    const gaps = (await cluster().read()).slotHistory?.value?.flatMap((entry) => entry.gaps);
    expect(gaps).toMatchObject([{ slot: 'stray' }]);
  });

  test('a standby on a timeline that max_timelines_history has removed rejoins with its data', async () => {
    const [alpha, beta, gamma] = members();
    await switchover(beta, alpha, ['alpha', 'beta']);
    const listed = async () => (await cluster().read()).history?.value?.map(({ timeline }) => timeline);
    await untilEqual('the shortened history', listed, [2]);
    const copies = (await events()).match(/ copy /g);
    await gamma.agent.start();
    await untilWhole(cluster());
    expect((await events()).match(/ copy /g)).toEqual(copies);
    expect(await gamma.agent.log()).not.toMatch(/rewind|rewound/i);
  });

  // In CI, site-change has a standby cluster.
  if (isCiSelection) return;

  test('a member restarted under a new scope leads a standby cluster, which finds the primary among several hosts', async () => {
    const [alpha, beta, gamma] = members();
    await alpha.server.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
    await gamma.agent.stop();
    const source = { host: '127.0.0.1,127.0.0.1', port: `${beta.server.port},${alpha.server.port}` };
    const dcs = {
      standby_cluster: { ...source, primary_slot_name: 'west', follow_slots: true },
      slots: { orders },
      postgresql: settingsOf('standby_leader'),
    };
    await editFile(gamma, (file) => Object.assign(file, { scope: 'west', bootstrap: { dcs } }));
    const untilFollows = async (primary: SandboxMember): Promise<void> => {
      const port = () => gamma.server.query(`select sender_port from pg_stat_wal_receiver where status = 'streaming'`);
      await untilEqual(`a stream from ${primary.name}`, port, [{ sender_port: primary.server.port }]);
      const role = async () => (await askAgent<{ role: string }>(gamma, '/patroni')).role;
      await untilEqual('the standby leader', role, 'standby_leader');
    };
    await gamma.agent.start();
    await untilFollows(alpha);
    await untilRole(gamma, 'standby_leader');
    await untilSlots(gamma.server, { has: ['orders'] });
    const log = await readFile(join(gamma.server.home, 'log', 'postgres.log'), 'utf8');
    expect(log).toMatch(/\[local\] .*IDENTIFY_SYSTEM/);

    await gamma.agent.stop();
    await rm(gamma.server.dataDir, { recursive: true });
    await gamma.agent.start();
    await untilFollows(alpha);
  });
});
