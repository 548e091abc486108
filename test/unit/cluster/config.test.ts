import { describe, expect, test } from 'vitest';
import { plan } from '../../../src/agent/plan/plan.ts';
import { fold } from '../../../src/agent/view/fold.ts';
import { notesObservation } from '../../../src/agent/watch/local-look.ts';
import { clusterConfigOf, isPausedIn } from '../../../src/cluster/config.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { wantedLost } from '../../../src/slots/plan/status.ts';
import { configOf, isPaused } from '../../../src/turn/select.ts';
import type { View } from '../../../src/turn/view.ts';
import { managed, managedKeys } from '../../support/lead.ts';
import { actionsOf, kindsOf, later } from '../../support/situations.ts';
import { aKey, aStatus } from '../../support/turns.ts';

const decode = (raw: string, lastGood?: string) => decodeDynamicConfig(raw, 'manage', lastGood);
const orders = { type: 'logical', database: 'shop', plugin: 'pgoutput', failover: true };
const good = {
  synchronous_mode: true,
  slots: { orders },
  postgresql: { parameters: { archive_command: 'archive %p' } },
};
const text = JSON.stringify(good);
const invalid = { ...good, check_timeline: 'perhaps' };

function keysWith(document: unknown) {
  if (document === null) return managedKeys({ config: null, configText: null });
  const configText = typeof document === 'string' ? document : JSON.stringify(document);
  const { config, problems } = decode(configText);
  const problem = problems.map(({ what }) => what).join('; ');
  return managedKeys({ config: aKey(config, problem === '' ? {} : { problem }), configText });
}
const now = (view: View) => ({ atMs: view.nowMs, wallMs: view.nowWallMs });
const put = (view: View, document: unknown) =>
  fold(view, { kind: 'keys', keys: keysWith(document), ...now(view) }, decode);
function saved(view: View, configText: string | null) {
  const notes = { term: null, isUnled: false, ledUnder: null, configText };
  return fold(view, { ...notesObservation(notes, decode), ...now(view) }, decode);
}
const started = (name = 'alpha') =>
  managed(name, { keys: keysWith(null), view: { config: null }, lead: { configured: { plan: null } } });
const running = () => put(saved(started(), text), good);
const problemOf = (view: View, wanted: string) => plan(view).problems.find(({ code }) => code === wanted);

test('known, last good, absent and unreadable are distinct', () => {
  const sources = { lastGood: decode(text).config, bootstrap: null, mayBeSaved: false };
  expect(clusterConfigOf(keysWith(good)).kind).toBe('known');
  expect(clusterConfigOf(keysWith(invalid), sources).kind).toBe('last_good');
  expect(clusterConfigOf(keysWith(null)).kind).toBe('absent');
  expect(clusterConfigOf(keysWith(invalid))).toEqual({ kind: 'unreadable' });
  expect(clusterConfigOf(null)).toEqual({ kind: 'unreadable' });
});

describe('without a good configuration', () => {
  const unknown = (name: string, document: unknown = invalid) => put(saved(started(name), null), document);

  test.each([invalid, { synchronous_mode: 'majority' }, { synchronus_mode: true }, '{', '', '[]'])(
    'no server is changed: %j',
    (document) => {
      for (const view of [unknown('alpha', document), unknown('beta', document)]) {
        expect(kindsOf(view).filter((kind) => /server|sync|config|drop|follow|release/.test(kind))).toEqual([]);
        expect(problemOf(view, 'config_unknown')?.severity).toBe('error');
      }
    },
  );

  test('the server is configured as soon as the error is corrected', () => {
    const [action] = actionsOf(put(unknown('alpha'), good), 'configure_server');
    expect(action?.plan.parameters['archive_command']).toBe('archive %p');
  });

  test('the primary is fenced at the end of its lease, unless the cluster is paused', () => {
    expect(kindsOf(later(unknown('alpha'), 20_000))).toContain('stop_server');
    const paused = unknown('alpha', { ...invalid, pause: true });
    const lease = aKey(actionsOf(paused, 'publish_lease')[0]!.record);
    const recorded = fold(paused, { kind: 'keys', keys: { ...paused.consul.keys!, lease }, ...now(paused) }, decode);
    expect(kindsOf(later(recorded, 20_000))).not.toContain('stop_server');
    expect(isPausedIn(keysWith({ ...invalid, pause: 'on' }))).toBe(true);
  });

  test('a deleted key means the defaults only if no copy was saved', () => {
    expect(configOf(started())).toBeNull();
    expect(configOf(saved(started(), JSON.stringify(invalid)))).toBeNull();
    expect(configOf(saved(started(), null))?.ttl).toBe(30);
  });
});

describe('a misspelled key', () => {
  test.each([
    ['slots', 'slot'],
    ['slots', 'Slots'],
    ['slots', 'slots '],
    ['synchronous_mode', 'synchronus_mode'],
    ['synchronous_mode', 'synchronous-mode'],
    ['postgresql', 'postgres'],
    ['parameters', 'paramters'],
    ['database', 'databse'],
    ['failover', 'failovr'],
  ])('keeps the last good %s when it is written "%s", and other changes take effect', (meant, typed) => {
    const document = JSON.stringify({ ...good, ttl: 60 }).replace(`"${meant}"`, `"${typed}"`);
    const expected = decode(JSON.stringify({ ...good, ttl: 60 })).config;
    const view = put(running(), document);
    expect(configOf(view)).toEqual(expected);
    expect(problemOf(view, 'config_invalid')?.what).toContain(`did you mean ${meant}?`);
    const [copy] = actionsOf(view, 'save_config');
    expect(configOf(saved(put(started(), document), copy!.text))).toEqual(expected);
  });

  test('that an earlier release has saved still has no effect', () => {
    const document = JSON.stringify({ ...good, loop_wiat: 3 });
    expect(configOf(saved(put(started(), document), document))).toEqual(decode(text).config);
  });

  test('in a new section does not leave half of that section in force', () => {
    const view = put(running(), { ...good, standby_cluster: { hots: 'east', port: 5432 } });
    expect(configOf(view)).toEqual(decode(text).config);
  });

  test('is only a warning where the setting belongs to another tool', () => {
    const { config, problems } = decodeDynamicConfig('{"synchronus_mode":true,"max_timelines_history":3}', 'beside');
    expect(config).not.toBeNull();
    expect(problems).toMatchObject([{ severity: 'warning' }]);
  });
});

test('in an invalid configuration only an explicit pause takes effect', () => {
  const paused = put(running(), { ...invalid, synchronous_mode: false, pause: true });
  expect(configOf(paused)).toEqual({ ...decode(text).config, pause: true });
  expect(isPaused(put(paused, invalid))).toBe(true);
  expect(isPaused(put(paused, { ...invalid, pause: false }))).toBe(false);
});

test('an emptied configuration is restored, but the last setting can be removed', () => {
  for (const view of [put(running(), {}), saved(put(started(), {}), text)]) {
    expect(configOf(view)).toEqual(decode(text).config);
    expect(actionsOf(view, 'publish_config')).toMatchObject([{ text }]);
    expect(actionsOf(view, 'save_config')).toEqual([]);
  }
  expect(configOf(put(put(running(), { synchronous_mode: true }), {}))?.lead.synchronousMode).toBe(false);
});

test.each([
  ['synchronous_mode', { slots: good.slots, postgresql: { ...good.postgresql, synchronous_mode: true } }],
  ['postgresql.parameters', { ...good, postgresql: null, parameters: good.postgresql.parameters }],
  ['slots', { bootstrap: { dcs: good } }],
])('%s keeps its last good value when it is at the wrong level', (meant, document) => {
  for (const view of [put(running(), document), saved(put(started(), document), text)]) {
    expect(configOf(view)).toEqual(decode(text).config);
    expect(problemOf(view, 'config_invalid')?.what).toContain(`did you mean ${meant}?`);
    expect(decode(actionsOf(view, 'save_config')[0]!.text).config).toEqual(decode(text).config);
  }
});

test('a slot may have the name of a setting', () => {
  expect(
    decode(JSON.stringify({ slots: { pause: orders }, failover_slots: { slots: { ttl: orders } } })).problems,
  ).toEqual([]);
});

test("without a configuration, the members' slots in a Patroni's status are not reported as lost", () => {
  const view = put(saved(started(), null), invalid);
  const slots = new Map(['alpha', 'beta', 'absent_member', 'invoices'].map((name) => [name, 0x1000n]));
  const lastStatus = aStatus({ slots, retainSlots: ['absent_member'], extras: null });
  const lost = wantedLost({ ...view, memory: { ...view.memory, lastStatus } }, view.local.look!);
  expect([...lost.keys()]).toEqual(['invoices']);
});
