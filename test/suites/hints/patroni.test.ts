import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { assess } from '../../../src/cluster/assessment.ts';
import type { Step } from '../../../src/domain/hints/hint.ts';
import type { SandboxMember } from '../../sandbox/cluster.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { slotsOn, timeoutMs, verdictIn } from '../../support/cluster-state.ts';
import { oneStandby, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { isCiSelection } from '../../support/extent.ts';
import { followHint, outputOf, untilFinding } from '../../support/hints/follow.ts';
import { consume, markRow, orders } from '../../support/hints/rows.ts';
import { untilWhole } from '../../support/managed-cluster.ts';
import { startBeside } from '../../support/patroni/beside.ts';
import { typeWithPatronictl } from '../../support/patroni/ctl.ts';
import { fetchPatroni, type Patroni } from '../../support/patroni/fetch.ts';
import { managerOf, startManager } from '../../support/patroni/managers.ts';
import { agentKeys } from '../../support/verdict/reports.ts';
import { testWhere } from '../../support/where.ts';

describe('hints beside Patroni', () => {
  const cluster = useCluster({
    members: oneStandby,
    major: 17,
    // The sandbox then leaves the servers to a manager.
    ha: 'manage',
    dynamicConfig: { ttl: 30, loop_wait: 2, retry_timeout: 5, postgresql: { use_slots: false } },
  });
  const [alpha, beta] = [(): SandboxMember => cluster().member('alpha'), (): SandboxMember => cluster().member('beta')];
  let patroni: Patroni;
  const agents = new Map<string, SandboxProcess>();
  const typed = (step: Step): Promise<void> => typeWithPatronictl(cluster().sandbox, patroni, beta(), step);
  const take = { patroniUseSlots: typed, patroniReinit: typed };
  /** `patronictl list` reads the same keys. */
  const untilRestartsArePending = (): Promise<unknown> =>
    eventually(async () => [...(await cluster().read()).members.values()].every(({ value }) => value?.pendingRestart), {
      what: 'a pending restart on every member',
      timeoutMs,
    });
  const untilCopyIsReady = (): Promise<unknown> =>
    eventually(
      async () => {
        await consume(cluster());
        const copies = await slotsOn(beta().server);
        return copies.has('orders') && verdictIn(await agentKeys(cluster()), 'beta', 'orders')?.kind === 'ready';
      },
      { what: 'orders to be ready on beta', timeoutMs, intervalMs: 500 },
    );

  beforeAll(async () => {
    patroni = await fetchPatroni();
    for (const member of [alpha(), beta()]) {
      await startManager(cluster(), member.name, 'patroni');
      await untilWhole(cluster(), ['alpha', member.name]);
      agents.set(member.name, await startBeside(cluster().sandbox, member));
    }
  }, 6 * timeoutMs);

  test('patroni_drops_slots: ignore_slots gets an entry for logical slots', async () => {
    await followHint(cluster(), { steps: ['ignoreLogicalSlots'], at: 'beta', subject: 'patroni_drops_slots' });
  });

  test('wal_level: it is raised in the cluster configuration, and the members are restarted', async () => {
    await followHint(cluster(), {
      steps: ['patroniParameter', 'patroniRestart'],
      at: 'alpha',
      subject: 'wal_level',
      first: (advice) => {
        expect(advice).toContain('shows a pending restart for each member');
        return Promise.resolve();
      },
      take: { patroniParameter: typed, patroniRestart: (step) => untilRestartsArePending().then(() => typed(step)) },
    });
    expect(await untilWhole(cluster())).toBe('alpha');
  });

  test('primary_slot_name: the members get physical slots', async () => {
    await alpha().server.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
    await followHint(cluster(), { steps: ['patroniUseSlots'], at: 'beta', subject: 'primary_slot_name', take });
    await untilCopyIsReady();
  });

  test('not_promotable: a standby that lacks a folder is rebuilt', async () => {
    await rm(join(beta().server.dataDir, 'pg_twophase'), { recursive: true });
    await eventually(async () => assess(await agentKeys(cluster())).health !== 'ok', {
      what: 'the agent to notice',
      timeoutMs,
    });
    await followHint(cluster(), {
      steps: ['patroniReinit'],
      at: 'beta',
      subject: 'not_promotable',
      take,
    });
    await untilWhole(cluster());
    await untilCopyIsReady();
  });

  testWhere(!isCiSelection)('the primary is kept while only its agent is stopped', async () => {
    await agents.get('alpha')!.stop();
    const { advice } = await untilFinding(beta(), 'status');
    expect(advice).toContain('start the agent on alpha');
    const { stdout } = await outputOf(beta(), ['status']);
    expect(stdout).toMatch(/^The primary, alpha, is running without its agent/);
    expect(stdout).not.toContain('patronictl failover');
    await startBeside(cluster().sandbox, alpha());
    await untilCopyIsReady();
  });

  test('a stopped standby is started by its Patroni', async () => {
    await managerOf(beta()).stop();
    await followHint(cluster(), {
      steps: ['startPatroni'],
      at: 'alpha',
      subject: 'server',
      take: { startPatroni: () => managerOf(beta()).start() },
    });
    await untilWhole(cluster());
    await untilCopyIsReady();
  });

  test('a lost slot is recovered from its last copy by a switchover', async () => {
    // Dropping a slot that is not declared is no loss.
    await cluster().consul.request('PUT', `/v1/kv/${cluster().keys.config}/slots/orders`, JSON.stringify(orders));
    await eventually(async () => (await agentKeys(cluster())).status?.value?.extras?.declared?.includes('orders'), {
      what: 'the leader to read the declaration',
      timeoutMs,
    });
    await markRow(cluster());
    await alpha().server.query(`select pg_drop_replication_slot('orders')`);
    await followHint(cluster(), {
      steps: ['patroniSwitchover'],
      at: 'beta',
      subject: 'lost slot',
      take: { patroniSwitchover: typed },
    });
    expect(await untilWhole(cluster())).toBe('beta');
  });
});
