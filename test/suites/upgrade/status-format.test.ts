import { beforeAll, describe, expect, test } from 'vitest';
import { slotsOn, timeoutMs, untilLeads, untilReady } from '../../support/cluster-state.ts';
import { oneStandby, useCluster } from '../../support/cluster.ts';
import { slotNames } from '../../support/many-slots.ts';
import { downgradeCheck } from './downgrade-check.ts';
import { agentOf } from './agent-of.ts';

const names = slotNames(101);
const waiting = { timeout: timeoutMs };

describe('status with more than 100 slots, in the default mode', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, major: 18, settings: { max_replication_slots: 120 } });
  let older: string;

  beforeAll(async () => {
    older = await agentOf('a3254266');
  }, 600_000);

  const format = async (): Promise<number | null> => {
    const extras = (await cluster().read()).status?.value?.extras;
    return extras?.logical.size === names.length ? (extras.isCompact === true ? 2 : 1) : null;
  };
  const incarnations = async () =>
    [...((await cluster().read()).status?.value?.extras?.logical ?? [])].map(([name, slot]) => [
      name,
      slot.incarnation,
    ]);

  async function stopAgent(name: string): Promise<void> {
    const running = cluster().member(name).agent.process();
    running.signal('SIGUSR2');
    await running.exited;
  }

  async function replaceAgent(name: string, program?: string): Promise<void> {
    await stopAgent(name);
    await cluster().member(name).agent.start(program);
  }

  /** Moves the slots on the primary, and waits for their copies. */
  async function untilCopiesFollow(): Promise<void> {
    const [alpha, beta] = [cluster().member('alpha').server, cluster().member('beta').server];
    await alpha.query(`select pg_logical_emit_message(true, 'test', ''), txid_current()`);
    await alpha.query(`
      select pg_replication_slot_advance(slot_name, (select pg_current_wal_flush_lsn()))
      from pg_replication_slots where slot_type = 'logical' and slot_name !~ '^slotkeeper'`);
    const positions = async (server: typeof alpha) => {
      const slots = await slotsOn(server);
      return names.map((name) => slots.get(name)?.confirmed);
    };
    await expect.poll(() => positions(beta), waiting).toEqual(await positions(alpha));
    await untilReady(cluster(), names, ['beta'], 'alpha');
  }

  test('has version 2 only on request and while every member reads it, and no slot or copy is lost on the way', async () => {
    const slots = Object.fromEntries(
      names.map((name) => [name, { type: 'logical', database: 'postgres', plugin: 'pgoutput' }]),
    );
    await cluster().configure({ slots, compact_status: true });
    for (const { agent } of cluster().members.values()) await agent.start(older);
    await untilLeads(cluster(), 'alpha');
    await untilReady(cluster(), names, ['beta'], 'alpha');
    const before = await incarnations();

    await replaceAgent('alpha');
    await untilCopiesFollow();
    expect(await format()).toBe(1);

    await replaceAgent('beta');
    await expect.poll(format, waiting).toBe(2);
    await untilCopiesFollow();
    const check = await downgradeCheck(cluster().member('beta'), '0.2.0');
    expect(check).toContain('status has format version 2, which 0.2.0 does not read');
    expect(check).toContain('beta can be downgraded to 0.2.0');

    await replaceAgent('beta', older);
    await expect.poll(format, waiting).toBe(1);
    await untilCopiesFollow();

    await replaceAgent('beta');
    await expect.poll(format, waiting).toBe(2);
    await cluster().configure({ slots });
    await expect.poll(format, waiting).toBe(1);
    await cluster().configure({ slots, compact_status: true });
    await expect.poll(format, waiting).toBe(2);
    // The leader goes back first, against the manual's order.
    await stopAgent('alpha');
    expect(await format()).toBe(1);
    await cluster().member('alpha').agent.start(older);
    await untilCopiesFollow();
    expect(await incarnations()).toEqual(before);
    expect((await cluster().read()).slotHistory?.value ?? []).toEqual([]);
  });
});
