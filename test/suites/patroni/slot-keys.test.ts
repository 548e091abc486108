import { afterAll, beforeAll, expect, test } from 'vitest';
import { slotsOn, timeoutMs } from '../../support/cluster-state.ts';
import { eventually } from '../../support/eventually.ts';
import { readyMembers, startBeside } from '../../support/patroni/beside.ts';
import { MixedCluster } from '../../support/patroni/mixed.ts';

let mixed: MixedCluster;

beforeAll(async () => {
  const postgresql = { use_slots: true, parameters: { wal_level: 'logical' } };
  const document = { ttl: 20, loop_wait: 1, retry_timeout: 3, ignore_slots: [{ type: 'logical' }], postgresql };
  mixed = await MixedCluster.open(document, 17);
  await mixed.startAll(['patroni', 'patroni', 'patroni']);
}, 240_000);
afterAll(() => mixed.close());

test('beside Patroni a slot key declares a logical slot, and Patroni is not disturbed', async () => {
  const { cluster } = mixed;
  const leader = await mixed.untilWhole();
  const before = (await cluster.read()).config?.modifyIndex;
  for (const name of mixed.names) await startBeside(mixed.sandbox, cluster.member(name), '--ha', 'observe');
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
  await mixed.killHost(leader);
  const others = mixed.names.filter((name) => name !== leader);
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
}, 240_000);
