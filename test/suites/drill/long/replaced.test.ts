import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { Method } from '../../../../src/domain/slot.ts';
import { timeoutMs, untilReady, untilVerdict } from '../../../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../../../support/cluster.ts';
import { drill } from '../../../support/drill/command.ts';
import { damageSegment } from '../../../support/drill/damaged-segment.ts';
import { eventually } from '../../../support/eventually.ts';
import { whileRepeating } from '../../../support/while-repeating.ts';

describe.each<[Method, number]>([
  ['template', 17],
  ['native', 18],
])('the method %s on PostgreSQL %i', (method, major) => {
  const cluster = useCluster({ major, members: oneStandby });

  test('a damaged copy with an idle consumer is replaced as the runbook says, and its failure goes with it', async () => {
    const [primary, member] = [cluster().member('alpha').server, cluster().member('beta')];
    const place = { member, workDir: await cluster().sandbox.makeFolder('work', 'server') };
    const standby = member.server;
    await cluster().configure({
      slots: { orders: { type: 'logical', database: 'postgres', plugin: 'test_decoding' } },
      failover_slots: { method, restart: 'allow' },
    });
    await cluster().startAgents();
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    const file = await damageSegment(standby, primary);
    const { code, slots } = await drill(place, '--wait', '0');
    const advised = `SELECT pg_drop_replication_slot('orders') WHERE pg_is_in_recovery()`;
    expect(code).toBe(1);
    expect(slots[0]?.remedy).toContain(advised);
    await untilVerdict(cluster(), 'beta', 'orders', 'not_ready', new RegExp(file));

    await writeFile(join(standby.dataDir, 'pg_wal', file), await readFile(join(primary.dataDir, 'pg_wal', file)));
    const drop = (): Promise<unknown> => standby.query(advised);
    if (method === 'native') {
      await expect(drop()).rejects.toThrow(/cannot drop/);
      await slotkeeper(member, 'pause', '--wait');
      await standby.stop();
      await rm(join(standby.dataDir, 'pg_replslot', 'orders'), { recursive: true });
      await standby.start();
      await slotkeeper(member, 'resume');
    } else await eventually(drop, { what: 'the copy to be free', timeoutMs });
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    expect((await cluster().read()).members.get('beta')?.value?.slots.get('orders')?.drill).toBeUndefined();
    expect(await drill(place, '--wait', '0')).toMatchObject({ code: 0 });
  }, 300_000);
});

describe("a consumer's own slot on the standby, with the name of one on the primary", () => {
  const cluster = useCluster({ major: 16, members: oneStandby });

  test('fails the drill without the advice to drop it', async () => {
    const [primary, member] = [cluster().member('alpha').server, cluster().member('beta')];
    const place = { member, workDir: await cluster().sandbox.makeFolder('work', 'server') };
    const create = (name: string, plugin: string): string =>
      `select pg_create_logical_replication_slot('${name}', '${plugin}')`;
    await cluster().startAgents();
    await primary.query(create('other', 'test_decoding'));
    await eventually(async () => (await cluster().read()).members.get('beta')?.value?.slots.get('other'), {
      what: "the standby's agent to know the cluster's slots",
      timeoutMs,
    });
    // On a standby, the creation waits for a snapshot from the primary.
    const logSnapshot = (): Promise<unknown> => primary.query('select pg_log_standby_snapshot()');
    await whileRepeating(logSnapshot, 200, () => member.server.query(create('orders', 'pgoutput')));
    await untilVerdict(cluster(), 'beta', 'orders', 'orphan', /consumer/);
    await primary.query(create('orders', 'test_decoding'));
    await untilVerdict(cluster(), 'beta', 'orders', 'not_ready', /a consumer has created a slot of the same name/);
    const { code, slots } = await drill(place, '--slot', 'orders', '--wait', '0');
    expect(code).toBe(1);
    expect(slots[0]?.remedy).toMatch(/^run slotkeeper slots, .* its own$/);
  }, 300_000);
});
