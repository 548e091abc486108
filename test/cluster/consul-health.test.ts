import { describe, expect, test } from 'vitest';
import { openPorts } from '../../src/agent/ports.ts';
import { agentConfig } from '../../src/commands/agent.ts';
import { localFindings } from '../../src/commands/doctor/checkup.ts';
import { dryTurn } from '../../src/commands/dry-turn.ts';
import { findConsul } from '../sandbox/locate.ts';
import { run } from '../sandbox/run.ts';
import { signalProcess } from '../sandbox/system.ts';
import { untilReady } from '../support/cluster-state.ts';
import { slotkeeper, twoStandbys, useCluster } from '../support/cluster.ts';
import { recordChecks } from '../support/check-record.ts';
import { isCiSelection } from '../support/extent.ts';
import { editFile } from '../support/member-file.ts';
import { passingInstances, type ServiceCheck, serviceChecks } from '../support/services.ts';
import { refereeOf } from '../support/verdict/referee.ts';
import { testWhere } from '../support/where.ts';

// Consul itself would copy a new text to the catalog after about five minutes.
const waiting = { timeout: 60_000, interval: 200 };
const slot = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };
const settings = { ttl: 20, loop_wait: 2, retry_timeout: 3 };

describe("the health of a cluster with ha: observe, in Consul's catalog", () => {
  const cluster = useCluster({ members: twoStandbys, major: 17, verdict: { required: ['reportsAgree'] } });
  const routed = (tag: string) => passingInstances(cluster().consul, 'test', tag).then((ids) => ids.toSorted());
  const untilChecks = (names: readonly string[], Status: string, text: string | RegExp, service = 'test-slots') =>
    expect
      .poll(() => serviceChecks(cluster().consul, service), waiting)
      .toEqual(
        expect.arrayContaining(
          names.map((name): unknown =>
            expect.objectContaining({
              CheckID: `${service}/${name}:slots`,
              Status,
              Output: expect.stringMatching(text) as string,
            }),
          ),
        ),
      );
  const all = twoStandbys.map(({ name }) => name);
  // The check of the database's service always passes, and its text does not wait for a state to last.
  const untilTexts = (text: string | RegExp) => untilChecks(all, 'passing', text, 'test');

  test('has a current text while its status stays the same', async () => {
    await editFile(cluster().member('gamma'), ({ consul }) => {
      Object.assign(consul, { service_max_lag: 16 * 2 ** 20, service_check_interval: '1s' });
    });
    await cluster().configure({ ...settings, slots: { orders: slot } });
    await cluster().startAgents('alpha');
    await expect.poll(async () => (await cluster().read()).status?.value?.slots.has('orders'), waiting).toBe(true);
    // WAL without changes for the slot makes its advance slow, so that the agent sees the slot in use meanwhile.
    const { server } = cluster().member('alpha');
    await server.query('create table filler as select generate_series(1, 1000000)', [], 'template1');
    // The slot is older than anything that a standby can copy it from, so it must be advanced for each of them.
    for (const standby of ['beta', 'gamma']) {
      await cluster().startAgents(standby);
      await untilReady(cluster(), ['orders'], [standby], 'alpha');
    }
    await untilChecks(all, 'passing', 'slot orders survives');
    await cluster().configure({ ...settings, slots: { orders: slot, audit: slot } });
    await untilChecks(all, 'passing', 'both slots survive');
    await expect
      .poll(async () => (await serviceChecks(cluster().consul, 'test')).map(({ Output }) => Output).join(), waiting)
      .not.toContain('slot orders survives');
  });

  test('is not contradicted by doctor when a copy advances between its reads, or its first look proves nothing', async () => {
    const [primary, { agent, server: standby }] = [cluster().member('alpha').server, cluster().member('beta')];
    await untilReady(cluster(), ['orders', 'audit'], ['beta'], 'alpha');
    const stop = new AbortController().signal;
    const config = await agentConfig({ configFile: agent.configFile, ha: null }, { env: {}, stop });
    const ports = openPorts(config);
    const position = `select confirmed_flush_lsn from pg_replication_slots where slot_name = 'orders'`;
    let looks = 0;
    const look: typeof ports.server.look = async (...args) => {
      looks += 1;
      if (looks > 1) return ports.server.look(...args);
      await primary.query(`select pg_logical_emit_message(true, 'test', 'x')`);
      await primary.query(`select from pg_logical_slot_get_changes('orders', null, null)`);
      await expect.poll(() => standby.query(position), waiting).toEqual(await primary.query(position));
      const first = await ports.server.look(...args);
      const mappings = { kind: 'checking' } as const;
      return { ...first, slots: first.slots.map((found) => (found.name === 'audit' ? { ...found, mappings } : found)) };
    };
    // As on a slow disk, the agent has not saved its proof of the mappings. The rest of the entry stays: only the ledger knows
    // the incarnation of a copy whose template began before the primary's slot.
    const readLedger = async () => {
      const ledger = await ports.server.readLedger();
      for (const slot of ledger.slots.values()) Reflect.deleteProperty(slot, 'mappingsFrom');
      return ledger;
    };
    const server = { ...ports.server, look, readLedger };
    const turn = await dryTurn(config, '0.0.0', 'assumed', stop, { ...ports, server });
    expect(localFindings(turn).find(({ subject }) => subject === 'slots')?.found).toBe('2 of 2 slots ready');
  });

  test("raises no alert for a restart of the primary's agent", async () => {
    const record = await recordChecks(cluster().consul, 'test-slots');
    await cluster().member('alpha').agent.stop();
    await untilChecks(['beta', 'gamma'], 'passing', 'Do not promote a standby', 'test');
    await cluster().startAgents('alpha');
    await untilTexts('both slots survive');
    await untilChecks(all, 'passing', 'both slots survive');
    // The check that routes clients has failed while the agent was away, and Consul repeats it only every few seconds.
    await expect.poll(() => routed('primary'), waiting).toEqual(['test/alpha']);
    expect(record.alerts()).toEqual([]);
  });

  test('reports a rejected configuration and a slot in its grace period, without a change of routing', async () => {
    await cluster().consul.request('PUT', '/v1/kv/service/test/config', '{"slots": {},}');
    await untilTexts('config_invalid');
    await untilChecks(all, 'warning', 'config_invalid');
    await cluster().configure({ ...settings, slots: { orders: slot, audit: slot }, failover_slots: {} });
    await untilTexts('both slots survive');
    await cluster().configure({ ...settings, slots: { orders: slot } });
    await untilTexts(/^\w+: slot_retiring.*\nIf the primary/m);
    expect([await routed('primary'), await routed('replica')]).toEqual([['test/alpha'], ['test/beta', 'test/gamma']]);
    await cluster().configure({ ...settings, slots: { orders: slot, audit: slot } });
    await untilChecks(all, 'passing', 'both slots survive');
  });

  test('tags the standbys as synchronous_standby_names says', async () => {
    const { server } = cluster().member('alpha');
    const untilTags = async (names: string, tags: Record<string, readonly string[]>): Promise<void> => {
      await server.query(`alter system set synchronous_standby_names = '${names}'`);
      await server.query('select pg_reload_conf()');
      const tagged = async () => ({
        sync: await routed('sync'),
        quorum: await routed('quorum'),
        async: await routed('async'),
      });
      await expect.poll(tagged, waiting).toEqual({ sync: [], quorum: [], async: [], ...tags });
    };
    await untilTags('beta, gamma', { sync: ['test/beta'], async: ['test/gamma'] });
    await untilTags('any 1 (beta, gamma)', { quorum: ['test/beta', 'test/gamma'] });
    await untilTags('nobody', { async: ['test/beta', 'test/gamma'] });
    await untilTexts(/alpha: no_synchronous_standby/);
    await untilTags('', { async: ['test/beta', 'test/gamma'] });
  });

  test('takes a standby with service_max_lag out of service while it lags or does not stream', async () => {
    const [primary, standby] = [cluster().member('alpha').server, cluster().member('gamma').server];
    await standby.query('select pg_wal_replay_pause()');
    for (let count = 0; count < 3; count += 1)
      await primary.query(`select pg_logical_emit_message(true, 'test', 'x'), pg_switch_wal()`);
    await expect.poll(() => routed('replica'), waiting).toEqual(['test/beta']);
    await standby.query('select pg_wal_replay_resume()');
    await expect.poll(() => routed('replica'), waiting).toEqual(['test/beta', 'test/gamma']);

    await standby.query(`alter system set primary_slot_name = 'no_such_slot'`);
    await standby.query('select pg_reload_conf()');
    await expect.poll(() => routed('replica'), waiting).toEqual(['test/beta']);
    // The leader's report of a silent standby replaces the first text after some seconds.
    await untilTexts(/gamma: it does not stream from alpha|gamma has stopped confirming WAL/);
    await standby.query('alter system reset primary_slot_name');
    await standby.follow(primary);
    await expect.poll(() => routed('replica'), waiting).toEqual(['test/beta', 'test/gamma']);
  });

  testWhere(!isCiSelection)(
    'reports a hung standby whose slot and application name are not those of its member',
    async () => {
      const [primary, standby] = [cluster().member('alpha').server, cluster().member('gamma').server];
      await primary.query(`select pg_create_physical_replication_slot('sb_two', true)`);
      await standby.alterSystem({ primary_conninfo: primary.conninfo('walreceiver'), primary_slot_name: 'sb_two' });
      const receivers = () =>
        standby.query<{ pid: number }>(
          `select pid from pg_stat_wal_receiver where slot_name = 'sb_two' and status = 'streaming'`,
        );
      await expect.poll(receivers, waiting).toHaveLength(1);
      await expect
        .poll(async () => (await cluster().read()).members.get('gamma')?.value?.extras?.primarySlotName, waiting)
        .toBe('sb_two');
      await untilChecks(all, 'passing', 'both slots survive');
      const [{ pid } = { pid: NaN }] = await receivers();
      signalProcess(pid, 'SIGSTOP');
      try {
        await primary.query(`select pg_logical_emit_message(true, 'test', 'x')`);
        await untilTexts('gamma has stopped confirming WAL');
      } finally {
        signalProcess(pid, 'SIGCONT');
      }
      await untilChecks(all, 'passing', 'both slots survive');
    },
  );

  test('reports a dead host in the checks of the living members', async () => {
    // This state lasts while gamma's session expires, so the test need not wait for both in turn.
    const uncreated = { ...slot, database: 'no_such_database' };
    await cluster().configure({ ...settings, slots: { orders: slot, audit: slot, uncreated } });
    const { agent, server } = cluster().member('gamma');
    await Promise.all([agent.kill(), server.kill()]);
    await untilChecks(['alpha', 'beta'], 'warning', 'gamma: its agent is not in Consul');
  });

  test('keeps its alert through a restart of an agent', async () => {
    const record = await recordChecks(cluster().consul, 'test-slots');
    await cluster().member('alpha').agent.stop();
    await untilChecks(['beta'], 'warning', 'Do not promote a standby');
    await cluster().startAgents('alpha');
    await untilChecks(['alpha', 'beta'], 'passing', 'slot_database_missing', 'test');
    await untilChecks(['beta'], 'warning', 'slot_database_missing');
    const ofLiving = record.states().filter(({ CheckID }) => !CheckID.includes('gamma'));
    expect(ofLiving.filter(({ Status }) => Status !== 'warning')).toEqual([]);
  });

  test('is critical without a primary, which is not listed as a replica', async () => {
    const alpha = cluster().member('alpha');
    await alpha.server.kill();
    await untilChecks(['alpha', 'beta'], 'critical', 'There is no leader');
    await expect.poll(() => slotkeeper(alpha, 'list'), waiting).toMatch(/alpha .*Former Primary +\| stopped/);
    const instances = JSON.parse(await cluster().consul.request('GET', '/v1/catalog/service/test')) as unknown;
    expect(instances).toContainEqual(expect.objectContaining({ ServiceID: 'test/alpha', ServiceTags: [] }));
  });

  test('stays critical after the last agents have stopped, until the command in its text is run', async () => {
    refereeOf(cluster()).expect({ required: [] });
    await Promise.all(['alpha', 'beta'].map((name) => cluster().member(name).agent.stop()));
    const ofStopped = async () => {
      const checks = JSON.parse(await cluster().consul.request('GET', '/v1/agent/checks')) as Record<
        string,
        ServiceCheck
      >;
      return Object.values(checks).filter(({ CheckID }) => !CheckID.includes('gamma'));
    };
    const left = await ofStopped();
    expect(left).not.toEqual([]);
    for (const { CheckID, Status, Output } of left) {
      expect([CheckID, Status]).toEqual([expect.stringMatching(/^test-slots\//), 'critical']);
      const [, command = ''] = /^No agent of this cluster is running.*`consul (.+)`/.exec(Output) ?? [];
      await run((await findConsul()).file, command.split(' '), { env: { CONSUL_HTTP_ADDR: cluster().consul.url } });
    }
    expect(await ofStopped()).toEqual([]);
  });
});
