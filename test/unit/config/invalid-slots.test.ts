import { expect, test } from 'vitest';
import { decodeAgentConfig } from '../../../src/config/agent.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';

const orders = { type: 'logical', database: 'shop', plugin: 'pgoutput' };
const decode = (document: unknown, lastGood?: unknown) =>
  decodeDynamicConfig(
    JSON.stringify(document),
    'manage',
    lastGood === undefined ? undefined : JSON.stringify(lastGood),
  );
const entries = [
  { type: 'logical' },
  { ...orders, type: 'logcal' },
  { database: 'shop', plugn: 'pgoutput' },
  'logical',
];

test.each(entries)('the entry %j is an error that leaves the other settings usable', (entry) => {
  const { config, problems } = decode({ ttl: 60, slots: { orders: entry, other: orders } });
  expect(config).toMatchObject({ ttl: 60, slots: new Map([['other', orders]]), invalidSlots: new Set(['orders']) });
  expect(problems[0]).toMatchObject({ severity: 'error', what: expect.stringContaining('slots.orders') as string });
});

test.each(entries)('with the entry %j, the slot keeps its last good declaration', (entry) => {
  for (const section of [(slots: object) => ({ slots }), (slots: object) => ({ failover_slots: { slots } })]) {
    const { config, text } = decode({ ttl: 60, ...section({ orders: entry, bare: null }) }, section({ orders }));
    expect(Object.fromEntries(config?.slots ?? [])).toEqual({ orders, bare: { type: 'physical' } });
    expect(config?.ttl).toBe(60);
    expect(decodeDynamicConfig(text ?? '', 'manage')).toEqual({ config, problems: [] });
  }
});

test('a setting that was indented into slots does not revert to its default', () => {
  expect(decode({ slots: { orders, synchronous_mode: true } }, { synchronous_mode: true }).config).toBeNull();
});

test('a document with nothing but an invalid slot does not reset the other settings', () => {
  expect(decode({ pause: true, slots: { orders: 'logical' } }, { synchronous_mode: true }).config).toBeNull();
});

test('in bootstrap.dcs, invalid slots and unknown keys are reported', () => {
  const file =
    'ha: manage\nscope: s\nname: n\nconsul:\npostgresql: {data_dir: /d}\nbootstrap: {dcs: {own: 1, slots: {A: }}}';
  expect(decodeAgentConfig(file, {})).toMatchObject({
    config: { unused: ['bootstrap.dcs.own'], notes: [expect.stringContaining('bootstrap.dcs.slots.A')] },
  });
});
