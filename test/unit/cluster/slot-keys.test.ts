import { describe, expect, test } from 'vitest';
import { configProblems } from '../../../src/agent/plan/config-problems.ts';
import { plan } from '../../../src/agent/plan/plan.ts';
import { fold } from '../../../src/agent/view/fold.ts';
import { configStatusDue, isRemovalRevoked } from '../../../src/agent/view/records/config-status.ts';
import { notesObservation } from '../../../src/agent/watch/local-look.ts';
import { clusterConfigOf, configIn, isConfigLost } from '../../../src/cluster/config.ts';
import { withoutNestedScopes } from '../../../src/commands/maintenance/remove.ts';
import { decodeDynamicConfig, type Reader } from '../../../src/config/dynamic.ts';
import { slotKeyObstacle } from '../../../src/config/slot-removal.ts';
import { decodeKeys } from '../../../src/consul/codec.ts';
import { encodeConfigStatus } from '../../../src/consul/codec/config-status.ts';
import { encodeStatus } from '../../../src/consul/codec/status.ts';
import type { ClusterKeys, Member } from '../../../src/domain/cluster.ts';
import { planSavedConfig } from '../../../src/manage/plan/saved-config.ts';
import { isLostKey } from '../../../src/manage/view/lost-slot-keys.ts';
import { decodeLedger, encodeLedger } from '../../../src/postgres/files/ledger.ts';
import { configChanges } from '../../../src/report/changes/config-changes.ts';
import { retiringSlots } from '../../../src/slots/plan/retiring-slots.ts';
import { wantedStatus } from '../../../src/slots/plan/status.ts';
import type { View } from '../../../src/turn/view.ts';
import { managed } from '../../support/lead.ts';
import { actionsOf, statusKey, withLook } from '../../support/situations.ts';
import { aKey, aLedger, aLogicalSlot, aMember, aPhysicalSlot, sessionOf, someKeys } from '../../support/turns.ts';
import { decoded, entry, keys as names } from '../consul/entries.ts';

const orders = { type: 'logical', database: 'shop', plugin: 'pgoutput' };
const value = '{"database":"shop","plugin":"pgoutput"}';
const path = 'config/slots/orders';
const answer = 'slotkeeper/config_status';
const answered = (state: string): string => JSON.stringify({ keys: { config: { state } } });
const unwritten = { [answer]: answered('never_written') };

type Values = Readonly<Record<string, string | null>>;

function membersWith(...older: readonly string[]): ClusterKeys['members'] {
  const memberOf = (name: string): Member => {
    const member = aMember(name);
    return older.includes(name) ? member : { ...member, extras: { ...member.extras!, readsSlotKeys: true } };
  };
  return new Map(['alpha', 'beta'].map((name) => [name, aKey(memberOf(name), { session: sessionOf(name) })]));
}

/** A cluster with these values, in which no slot was declared so far. */
function keysWith(values: Values, over: Partial<ClusterKeys> = {}, reader: Reader = 'observe'): ClusterKeys {
  const entries = Object.entries(values).map(([key, text]) => entry(key, text));
  const { keys } = decodeKeys(names, { index: 9, entries }, (raw) => decodeDynamicConfig(raw, reader));
  const { config, configText, slotKeys, configStatus } = keys;
  return someKeys({ config, configText, slotKeys, configStatus, members: membersWith(), ...over });
}

function read(view: View, values: Values, over: Partial<ClusterKeys> = {}, reader: Reader = 'observe'): View {
  const keys = keysWith(values, over, reader);
  const decode = (raw: string, lastGood?: string) => decodeDynamicConfig(raw, reader, lastGood);
  return fold(view, { kind: 'keys', keys, atMs: view.nowMs, wallMs: view.nowWallMs }, decode);
}

/** An agent that has read no key yet. Its server has the slot `orders`, which slotkeeper made. */
function started(name = 'alpha'): View {
  const known = { made: true, decodable: true, firstRestartLsn: null, incarnation: null, identity: null };
  const ledger = aLedger(name, { slots: new Map([['orders', known]]) });
  const view = withLook(name, { slots: [aLogicalSlot()] }, { config: null, ledger, savedLedger: ledger });
  return { ...view, consul: { ...view.consul, keys: null } };
}

const published = { status: statusKey({ declared: ['orders'] }) };
const codesOf = (view: View): readonly string[] => configProblems(view).map(({ code }) => code);
const answerOf = (view: View): unknown => JSON.parse(encodeConfigStatus(configStatusDue(view)!));

test('an invalid slot key does not declare a slot that status merely lists', () => {
  expect(read(started(), { config: '{}', [path]: '{' }).config?.slots.has('orders')).toBe(false);
  expect(read(started(), { config: '{}', [path]: '{' }, published).config?.slots.has('orders')).toBe(true);
});

test.each([{ publication: ['orders'] }, { failvoer: true }, { publications: 5 }])(
  'a slot key with %j is rejected, and its slot keeps the declaration that it had',
  (field) => {
    const flawed = { config: '{}', [path]: JSON.stringify({ ...orders, ...field }) };
    const fresh = read(started(), flawed);
    expect(answerOf(fresh)).toMatchObject({ keys: { [path]: { state: 'rejected' } } });
    expect(fresh.config?.slots.has('orders')).toBe(false);
    expect(read(read(started(), { config: '{}', [path]: value }), flawed).config?.slots.get('orders')).toEqual(orders);
    // As after an upgrade from a release that accepted the key.
    expect(read(started(), flawed, published).config?.slots.has('orders')).toBe(true);
  },
);

test('a slot key with a field that resembles none is accepted', () => {
  const view = read(started(), { config: '{}', [path]: JSON.stringify({ ...orders, owner: 'billing' }) });
  expect(answerOf(view)).toMatchObject({ keys: { [path]: { state: 'accepted' } } });
});

describe('without the key config', () => {
  test("the defaults of the agent's mode apply if it was never written", () => {
    const view = read({ ...started(), ledger: aLedger('alpha') }, {});
    expect(view.config?.ttl).toBe(30);
    expect(codesOf(view)).toEqual([]);
    expect(answerOf(view)).toMatchObject({ accepted: true, keys: { config: { state: 'never_written' } } });
    expect(read(started(), {}, {}, 'beside').config?.failoverSlots.restart).toBe('never');
  });

  test.each<readonly [string, Values, Partial<ClusterKeys>]>([
    ['config_status', { [answer]: answered('accepted') }, {}],
    ['an unreadable config_status', { [answer]: '{' }, {}],
    ['a slot that an older leader published as declared', {}, published],
    ['synchronous mode', unwritten, { sync: aKey({ leader: 'alpha', standbys: ['beta'] }) }],
  ])('%s shows an agent or command that starts later that it was deleted', (_what, values, over) => {
    const view = read(started(), values, over);
    expect(view.config).toBeNull();
    expect(configProblems(view)).toMatchObject([{ code: 'config_deleted', severity: 'error' }]);
    expect(answerOf(view)).toMatchObject({ accepted: false, keys: { config: { state: 'deleted' } } });
    expect(clusterConfigOf(keysWith(values, over)).kind).toBe('deleted');
    expect(isConfigLost(keysWith(values, over), false)).toBe(true);
    expect(read(view, { ...values, config: '{}' }, over).config?.ttl).toBe(30);
  });

  test('a standby that remembers the key corrects a leader that does not', () => {
    const view = read(read(started('beta'), { config: '{"ttl":40}' }), unwritten);
    expect(view.config?.ttl).toBe(40);
    expect(configStatusDue(view)?.document.state).toBe('deleted');
  });

  test('a command waits for a leader that may write the key, unless an agent has recorded that none will', () => {
    expect(isConfigLost(keysWith({}), true)).toBe(true);
    expect(isConfigLost(keysWith(unwritten), true)).toBe(false);
  });

  test('a slot that slotkeeper made stays protected if Consul has lost every trace of its declaration', () => {
    const view = read(started(), {}, { status: null });
    expect(retiringSlots(view).size).toBe(0);
    expect(wantedStatus(view)?.extras?.logical.has('orders')).toBe(true);
  });

  test('such a slot is reported, and commands refuse the partial change that would retire it', () => {
    const view = read(started(), unwritten, { status: null });
    expect(configProblems(view)).toMatchObject([
      { code: 'config_deleted', severity: 'warning', what: expect.stringContaining('orders') as string },
    ]);
    const members = new Map([['alpha', aKey(plan(view).member, { session: sessionOf('alpha') })]]);
    expect(isConfigLost(keysWith(unwritten, { members }), false)).toBe(true);
    expect(codesOf(read(view, { ...unwritten, [path]: value }))).toEqual([]);
    expect(codesOf(read(view, { config: '{}' }))).toEqual([]);
  });

  test('a slot that this agent has just created is retired, until status has recorded that', () => {
    const before = read(started(), unwritten);
    const view = { ...before, memory: { ...before.memory, justCreated: new Set(['orders']) } };
    const status = { status: aKey(wantedStatus(view)) };
    expect([codesOf(view), [...retiringSlots(view).keys()]]).toEqual([[], ['orders']]);
    expect(read(view, unwritten, { status: aKey(wantedStatus(before)) }).memory.justCreated.size).toBe(1);
    const recorded = read(view, unwritten, status);
    expect(recorded.memory.justCreated.size).toBe(0);
    expect([codesOf(recorded), [...retiringSlots(recorded).keys()]]).toEqual([[], ['orders']]);
  });

  test('a physical slot that slotkeeper made is reported too', () => {
    const { ledger, consul } = started();
    const view = withLook('alpha', { slots: [aPhysicalSlot({ name: 'orders' })] }, { config: null, ledger, consul });
    expect(codesOf(read({ ...view, consul }, unwritten, { status: null }))).toEqual(['config_deleted']);
  });

  test('an invalid first version leaves the defaults and the slot keys in force', () => {
    const view = read(read(started(), { [path]: value }), { [path]: value, config: '{' });
    expect(view.config?.slots.get('orders')).toEqual(orders);
    expect(configStatusDue(view)?.document.state).toBe('rejected');
  });
});

describe('a slot key', () => {
  test.each([
    [value, orders],
    [`\uFEFF${value}\r\n`, orders],
    ['{"type":"physical"}', { type: 'physical' }],
    [JSON.stringify({ ...orders, publications: ['p'] }), { ...orders, publications: ['p'] }],
    [JSON.stringify({ ...orders, cluster_type: 'primary' }), orders],
    [JSON.stringify({ ...orders, cluster_type: 'standby' }), undefined],
  ])('%j declares its slot, with or without the key config', (text, slot) => {
    for (const others of [{}, { config: '{"ttl":40}' }]) {
      const values = { ...others, [path]: text, 'config/': null, 'config/slots/': null };
      const view = read(started(), values);
      expect(view.config?.slots.get('orders')).toEqual(slot);
      expect(configIn(keysWith(values))?.slots.get('orders')).toEqual(slot);
      expect(codesOf(view)).toEqual([]);
    }
  });

  test('starts the grace period when it is deleted', () => {
    const view = read(read(started(), { ...unwritten, [path]: value }, published), unwritten, published);
    expect(retiringSlots(view).get('orders')?.ended).toBeNull();
    expect(codesOf(view)).toEqual([]);
  });

  test.each([
    [null, { message: 'the value is not JSON: it is empty' }],
    ['{\n "database" "shop"}', { line: 2, column: 13, message: "not JSON: expected ':'" }],
    ['{"database":"shop"}', { path: 'plugin' }],
    ['{"databse":"shop","plugin":"pgoutput"}', { path: 'database' }],
    ['{}', { message: expect.stringContaining('declares no slot') as string }],
    ['null', { message: 'the value is not a JSON object' }],
    ['\uFFFD\uFFFD{\0}\0', { message: expect.stringContaining('UTF-16') as string }],
  ])('with the invalid value %j keeps its slot, also after a restart, and affects no other', (text, issue) => {
    const values = { ...unwritten, [path]: text, 'config/slots/other': value };
    for (const before of [read(started(), { [path]: value }), started()]) {
      const view = read(before, values, published);
      expect([...view.config!.slots.keys()].sort()).toEqual(['orders', 'other']);
      expect(configProblems(view)).toMatchObject([{ code: 'slot_key_invalid', subject: path, severity: 'error' }]);
      expect(configStatusDue(view)?.slotKeys.get(path)).toMatchObject({ state: 'rejected', modifyIndex: 7 });
      expect(configStatusDue(view)?.slotKeys.get(path)?.issues[0]).toMatchObject(issue);
    }
    expect(retiringSlots(read(started(), { ...values, config: '{}' }, { status: null })).size).toBe(0);
  });

  test.each(['config/slot/orders', 'config/slots', 'config/ttl', 'config/slots/orders/plugin', 'config/slots/Orders'])(
    'at %s is reported',
    (wrong) => {
      const view = read(started(), { config: '{}', [wrong]: value });
      expect(view.config?.slots.size).toBe(0);
      expect(configProblems(view)).toMatchObject([{ code: 'slot_key_invalid', subject: wrong, severity: 'error' }]);
    },
  );

  test('yields to the document, and the conflict is reported', () => {
    const withEntry = (slot: unknown): View =>
      read(started(), { [path]: value, config: JSON.stringify({ slots: { orders: slot } }) });
    const other = { ...orders, plugin: 'wal2json' };
    expect(withEntry(other).config?.slots.get('orders')).toEqual(other);
    expect(configProblems(withEntry(other))).toMatchObject([{ severity: 'error' }]);
    expect(configProblems(withEntry(orders))).toMatchObject([{ severity: 'warning' }]);
  });

  test("beside Patroni is slotkeeper's own slot, and cannot be physical", () => {
    const view = read(
      started(),
      { config: '{}', [path]: value, 'config/slots/b': '{"type":"physical"}' },
      {},
      'beside',
    );
    expect([...view.config!.slots.keys()]).toEqual(['orders']);
    expect(view.config?.patroni?.copies).toEqual([]);
    expect(configProblems(view)[0]?.what).toContain('Patroni manages the physical slots');
  });

  test('cancels an explicit removal of its slot', () => {
    const removals = aKey(new Map([['orders', null]]), { modifyIndex: 60 });
    expect(isRemovalRevoked(keysWith({ config: '{}' }, { removals }))).toBe(false);
    expect(isRemovalRevoked(keysWith({ config: '{}', [path]: value }, { removals }))).toBe(true);
  });

  test('cannot be changed or removed through the document, but its declaration can move there', () => {
    const obstacle = (before: object, after: object, nulled: readonly string[] = []): string | null =>
      slotKeyObstacle(keysWith({ [path]: value }), names.config, {
        before: { ...before },
        after: { ...after },
        decoded: decodeDynamicConfig(JSON.stringify(after)).config,
        nulled,
      });
    expect(obstacle({}, {}, ['orders'])).toContain('consul kv delete service/main/config/slots/orders');
    expect(obstacle({}, { slots: { orders: { plugin: 'wal2json' } } })).toContain('consul kv put');
    expect(obstacle({}, { slots: { orders } })).toBeNull();
    expect(obstacle({ slots: { orders } }, {}, ['orders'])).toBeNull();
  });

  test('is not taken for a key of a nested cluster', () => {
    const all = ['service/main/config/slots/status', 'service/main/config/slots/orders'];
    expect(withoutNestedScopes('service/main/', all)).toEqual(all);
  });
});

describe('with an older member', () => {
  const members = membersWith('beta');

  test('a new slot key waits, also while that member is missing', () => {
    const view = read(started(), { [path]: value }, { members });
    expect(view.config?.slots.size).toBe(0);
    expect(codesOf(view)).toEqual(['slot_keys_unsupported']);
    expect(answerOf(view)).toMatchObject({ keys: { [path]: { state: 'pending' } }, older_members: ['beta'] });
    const values = { [path]: value, [answer]: encodeConfigStatus(configStatusDue(view)!) };
    const roster = aKey(new Map([['beta', { connUrl: null, lastSeenWallMs: null }]]));
    const missing = { roster, members: new Map([...members].slice(0, 1)) };
    expect(read(view, values, missing).config?.slots.size).toBe(0);
    expect(read(view, { ...values, ...unwritten }, missing).config?.slots.size).toBe(1);
    expect(read(view, values).config?.slots.size).toBe(1);
  });

  test('one that is in force stays in force, and that member never learns that it may drop the slot', () => {
    const view = read(started(), { [path]: value }, { ...published, members });
    expect(view.config?.slots.get('orders')).toEqual(orders);
    expect(codesOf(view)).toEqual(['slot_keys_unsupported']);
    const status = wantedStatus(view)!;
    const text = encodeStatus(status);
    expect(JSON.parse(text)).toMatchObject({ slotkeeper: { logical: { orders: { made: false } } } });
    expect(decoded(entry('status', text)).status?.value).toEqual(status);
    const file = encodeLedger(view.ledger!);
    expect(JSON.parse(file)).toMatchObject({ slots: [{ name: 'orders', made: false }] });
    expect(decodeLedger(file)).toEqual(view.ledger);
  });
});

describe('a slot key that Consul has lost', () => {
  const lostIn = ({ consul }: View): readonly string[] =>
    [...consul.keys!.slotKeys].filter(([, key]) => isLostKey(key)).map(([name]) => name);

  test.each<readonly [string, Values, Values]>([
    ['all keys', unwritten, {}],
    ['the key config', { ...unwritten, config: '{}' }, unwritten],
  ])('together with %s stays in force until it is written again', (_what, before, left) => {
    const view = read(read(read(started(), { ...before, [path]: value }), left), left);
    expect(view.config?.slots.get('orders')).toEqual(orders);
    expect(lostIn(view)).toEqual([path]);
    const restored = read(view, { ...before, [path]: value });
    expect(lostIn(restored)).toEqual([]);
    expect(read(restored, before).config?.slots.size).toBe(0);
  });

  test('together with the key config can be deleted alone once it is back', () => {
    const others = { ...unwritten, 'config/slots/other': value };
    const view = read(read(started(), { ...others, config: '{}', [path]: value }), others);
    expect(lostIn(view)).toEqual([path]);
    const deleted = read(read(view, { ...others, [path]: value }), others);
    expect([...deleted.config!.slots.keys()]).toEqual(['other']);
  });

  test('while the agents were stopped comes back from the data directory with ha: manage', () => {
    const decode = (raw: string, lastGood?: string) => decodeDynamicConfig(raw, 'manage', lastGood);
    const startedWith = (configText: string | null, values: Values): View => {
      const blank = managed('alpha', { view: { config: null } });
      const notes = notesObservation({ term: null, isUnled: false, ledUnder: null, configText }, decode);
      const view = { ...blank, consul: { ...blank.consul, keys: null } };
      const { terms } = blank.consul.keys!;
      return read(
        fold(view, { ...notes, atMs: view.nowMs, wallMs: view.nowWallMs }, decode),
        values,
        { terms },
        'manage',
      );
    };
    const config = '{"ttl":40}';
    const [saved] = planSavedConfig(startedWith(null, { config, [path]: value })).flatMap((intent) =>
      intent.kind === 'act' && intent.action.kind === 'save_config' ? [intent.action] : [],
    );
    const view = startedWith(saved!.text, {});
    expect(lostIn(view)).toEqual([path]);
    expect(view.config?.slots.get('orders')).toEqual(orders);
    expect(actionsOf(view, 'publish_config')).toMatchObject([{ text: config }]);
    expect(startedWith(saved!.text, { config }).config?.slots.size).toBe(0);
  });
});

describe('the key config_status', () => {
  const verdictOn = (config: string, before = started()) => configStatusDue(read(before, { config }))?.document;

  test('names the version, and the position and real cause of each error', () => {
    expect(verdictOn('\uFEFF{"ttl":40}')).toEqual({ state: 'accepted', modifyIndex: 7, issues: [] });
    expect(verdictOn('{\n"ttl":40,}')).toMatchObject({ state: 'rejected', issues: [{ line: 2, column: 10 }] });
    expect(verdictOn('{"ttl":"x","pause":3}')?.issues.map((issue) => issue.path)).toEqual(['ttl', 'pause']);
    expect(verdictOn(`{"a":${'['.repeat(70)}${']'.repeat(70)}}`)?.issues[0]?.message).toContain('64 levels deep');
    expect(verdictOn('{"ttl":40,"slots":{"a":{"type":"x"}}}')?.state).toBe('partial');
    expect(verdictOn('{"cdc":[{"name":"a","type":"logical"}]}')?.state).toBe('partial');
    expect(verdictOn('{"ttl":50,"slot":{"b":{}}}', read(started(), { config: '\uFEFF{"ttl":40}' }))?.state).toBe(
      'partial',
    );
  });

  test('quotes no value', () => {
    const view = read(started(), { config: '{"ttl":"hunter2"}', [path]: '{"type":"hunter2"}' });
    expect(JSON.stringify(answerOf(view))).not.toContain('hunter2');
  });

  test('is written only when it changes, and by a standby only while there is no leader', () => {
    const values = { config: '{"ttl":"x","tll":1}', [path]: '{', 'config/slots/b': value };
    const written = { ...values, [answer]: encodeConfigStatus(configStatusDue(read(started(), values))!) };
    expect(configStatusDue(read(started(), written))).toBeNull();
    const edited = { ...written, 'config/slots/c': value };
    expect(configStatusDue(read(started(), edited))).not.toBeNull();
    expect(configStatusDue(read(started('beta'), edited))).toBeNull();
    expect(configStatusDue(read(started('beta'), edited, { leader: null }))).not.toBeNull();
    expect(configStatusDue(read(started('beta'), written, { leader: null }))).toBeNull();
    // An agent of 0.3.0 would take the answer to a near miss out again.
    const nearMisses = new Map([['config.json', 8]]);
    expect(configStatusDue(read(started('beta'), written, { leader: null, nearMisses }))).toBeNull();
    expect(configStatusDue(read(started(), written, { nearMisses }))).not.toBeNull();
  });
});

test('the log names each change, and shows no value that may be a secret', () => {
  const before = read(started(), { ...unwritten, config: '{"ttl":30,"pause":true}' });
  const parameters = { work_mem: '8MB', archive_command: 'push --auth hunter2' };
  const config = JSON.stringify({ ttl: 40, postgresql: { parameters }, tool: { password: 1234 } });
  expect(configChanges(before, read(before, { ...unwritten, config, [path]: value }))).toEqual([
    'ttl changed from 30 to 40',
    'pause removed',
    'postgresql.parameters.work_mem set to "8MB"',
    'postgresql.parameters.archive_command set',
    'tool.password set',
    `${path} set to ${JSON.stringify(orders)}`,
  ]);
  expect(configChanges(started(), before)).toEqual([]);
});
