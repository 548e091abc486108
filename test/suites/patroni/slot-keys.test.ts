import { expect, test } from 'vitest';
import { slotsOn, timeoutMs } from '../../support/cluster-state.ts';
import { clusterForTest } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { membersExcept, untilWhole } from '../../support/managed-cluster.ts';
import { readyMembers, startBeside } from '../../support/patroni/beside.ts';
import { forBothManagers, killHost, startManagers } from '../../support/patroni/managers.ts';

test('beside Patroni a slot key declares a logical slot, and Patroni is not disturbed', async () => {
  const postgresql = { use_slots: true, parameters: { wal_level: 'logical' } };
  const document = { ttl: 20, loop_wait: 1, retry_timeout: 3, ignore_slots: [{ type: 'logical' }], postgresql };
  const cluster = await clusterForTest(forBothManagers(document, 17));
  await startManagers(cluster, ['patroni', 'patroni', 'patroni']);
  const leader = await untilWhole(cluster);
  const before = (await cluster.read()).config?.modifyIndex;
  for (const name of cluster.members.keys())
    await startBeside(cluster.sandbox, cluster.member(name), '--ha', 'observe');
  const values = {
    '': '',
    orders: '{"database":"postgres","plugin":"test_decoding"}',
    barman: '{"type":"physical"}',
    broken: '{',
  };
  await cluster.client.transact(
    Object.entries(values).map(([name, value]) => ({
      verb: 'set',
      key: `${cluster.keys.config}/slots/${name}`,
      value,
    })),
    AbortSignal.timeout(5_000),
  );
  await eventually(async () => (await readyMembers(cluster.member(leader), 'orders')).length === 2, {
    what: 'the slot to be ready on both standbys',
    timeoutMs,
  });
  const { config, configStatus } = await cluster.read();
  expect([...(configStatus?.value?.slotKeys ?? [])].map(([path, { state }]) => `${path} ${state}`)).toEqual([
    'config/slots/barman rejected',
    'config/slots/broken rejected',
    'config/slots/orders accepted',
  ]);
  expect(config?.modifyIndex).toBe(before);
  await killHost(cluster.member(leader));
  const others = membersExcept(cluster, leader);
  const next = await eventually(
    async () => {
      const holder = (await cluster.read()).leader?.value;
      return others.find((name) => name === holder);
    },
    { what: 'Patroni to choose another leader', timeoutMs },
  );
  await eventually(
    async () => (await readyMembers(cluster.member(next), 'orders')).some((name) => name !== next && name !== leader),
    {
      what: 'the slot to be ready on the remaining standby',
      timeoutMs,
    },
  );
  expect((await slotsOn(cluster.member(next).server)).has('orders')).toBe(true);
});
