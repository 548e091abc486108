import { describe, expect, test } from 'vitest';
import { wantedMember } from '../../../../src/agent/plan/publish.ts';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import { noTags } from '../../../../src/domain/config.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { templateName } from '../../../../src/domain/template.ts';
import { isStillItsConsumers, verdictsOf } from '../../../../src/slots/view/verdict.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, failuresOf, statusKey } from '../../../support/situations.ts';
import {
  aKey,
  aLedger,
  aLogicalSlot,
  aMember,
  aPhysicalSlot,
  aSelf,
  aStandbyLook,
  aView,
  nowWallMs,
  sessionOf,
  someKeys,
} from '../../../support/turns.ts';

const usual = aView('beta', { verdicts: [] });

function standby(look: Partial<ServerLook>, over: Partial<View> = {}): View {
  return { ...usual, local: { ...usual.local, look: aStandbyLook(look) }, ...over };
}

const keys = (over: Partial<ClusterKeys>) => ({ consul: { ...usual.consul, keys: someKeys(over) } });
const copy = (over: Partial<LogicalSlot>) => ({ slots: [aLogicalSlot(over)] });
const entryOf = (view: View, name = 'orders') => verdictsOf(view).find(({ slot }) => slot === name);
const verdictOf = (view: View, name = 'orders') => entryOf(view, name)?.verdict;
const notReady = (reason: object) => ({ kind: 'not_ready', reason });
const consumersOwn = { ledger: aLedger('beta', { clusterSlots: [] }) };

describe('a copy', () => {
  test.each<[string, View]>([
    ['Consul has no system identifier', standby({}, keys({ initialize: null }))],
    ['the system identifier in Consul is still empty', standby({}, keys({ initialize: aKey('') }))],
    ['replay has just reached it', standby({ replayedLsn: 0x3000n })],
  ])('is ready if %s', (_, view) => {
    expect(entryOf(view)).toEqual({
      slot: 'orders',
      type: 'logical',
      verdict: { kind: 'ready' },
      position: 0x3000n,
      method: 'file_copy',
    });
  });

  test.each<[string, View, object]>([
    ['it has no position', standby(copy({ confirmedFlushLsn: null })), { code: 'no_position' }],
    ['it has no restart position', standby(copy({ restartLsn: null })), { code: 'no_position' }],
    ['it has no catalog_xmin', standby(copy({ catalogXmin: null })), { code: 'no_position' }],
    [
      'replay has not reached it',
      standby({ replayedLsn: 0x2fffn }),
      { code: 'not_replayed', position: 0x3000n, replayed: 0x2fffn },
    ],
    [
      'the primary is on another timeline',
      standby({}, keys({ status: statusKey({ timeline: 2 }) })),
      { code: 'other_timeline', timeline: 1, primary: 2 },
    ],
    [
      "a consumer's own slot has its name",
      standby({ versionNum: 160_010 }, consumersOwn),
      { code: 'name_taken_by_consumer' },
    ],
    [
      'it was invalidated because the primary had no logical slot',
      standby(copy({ invalidation: 'wal_level_insufficient' })),
      { code: 'primary_had_none' },
    ],
  ])('is not ready if %s', (_, view, reason) => {
    expect(verdictOf(view)).toEqual(notReady(reason));
  });

  test('has no position if a physical slot has its name', () => {
    expect(entryOf(standby({ slots: [aPhysicalSlot({ name: 'orders' })] }))).toMatchObject({
      verdict: notReady({ code: 'name_taken_by_physical' }),
      position: null,
    });
  });

  test('that is ahead is not said to have been read here without a reader', () => {
    expect(verdictOf(standby(copy({ confirmedFlushLsn: 0x3001n })))).toEqual({
      kind: 'ahead',
      reason: { code: 'ahead', isRead: false, position: 0x3001n, confirmed: 0x3000n },
    });
  });

  test('that is lost stays lost while its replacement waits', () => {
    const config = aConfig({}, { restart: 'never' });
    expect(verdictOf(standby(copy({ walOnDisk: false }), { config }))?.kind).toBe('lost');
  });
});

describe('a missing copy says what it waits for', () => {
  const allowed = { config: aConfig({}, { restart: 'allow' }) };
  const never = { config: aConfig({}, { restart: 'never' }) };
  const copyFailed = { failures: failuresOf([['copy_slots', { message: 'disk full' }]]) };
  const unrestartable = { unrestartable: 'no pg_ctl' };
  const cannotRestart = 'this agent cannot restart its server: no pg_ctl';
  const templateAt = (confirmedFlushLsn: bigint) => ({
    versionNum: 160_010,
    ...copy({ name: templateName('shop'), confirmedFlushLsn }),
  });
  const muchToReplay = { redoLsn: 0n, receivedLsn: 0x4000_0000n };
  const withoutSpare = aMember('alpha', { extras: { ...aMember('alpha').extras!, hasNoSpareStandby: true } });
  const members = new Map(someKeys().members).set('alpha', aKey(withoutSpare, { session: sessionOf('alpha') }));
  const onlySynchronous = { config: aConfig({}, { restart: null }), ...keys({ members }) };

  test.each<[string, View, object | null]>([
    ['nothing but the file copy', standby({ slots: [] }, allowed), null],
    ['the permission to restart', standby({ slots: [] }, never), { code: 'restart_not_allowed' }],
    [
      'a restart that would not stop commits',
      standby({ slots: [], ...muchToReplay }, onlySynchronous),
      { code: 'commits_would_wait' },
    ],
    [
      'a file copy that has failed',
      standby({ slots: [] }, { ...allowed, ...copyFailed }),
      { code: 'copy_failed', message: 'disk full' },
    ],
    [
      'a restart that is impossible',
      standby({ slots: [], ...unrestartable }, allowed),
      { code: 'copy_failed', message: cannotRestart },
    ],
    ['a template', standby({ slots: [], versionNum: 160_010 }), { code: 'template_missing' }],
    ['nothing but the copy from a template', standby(templateAt(0x3000n)), null],
    [
      'a copy from a template that has failed',
      standby(templateAt(0x3000n), { failures: failuresOf([['copy_from_template:orders', { message: 'in use' }]]) }),
      { code: 'copy_failed', message: 'in use' },
    ],
  ])('%s', (_, view, cause) => {
    expect(verdictOf(view)).toEqual(notReady({ code: 'not_here', cause }));
  });

  test.each<[string, Partial<ServerLook>, Partial<View>, string | object]>([
    ['is allowed', {}, allowed, 'allowed'],
    ['is not allowed', {}, never, 'not_allowed'],
    ['is the last resort', {}, { ...onlySynchronous, self: aSelf('beta', { ha: 'manage' }) }, 'allowed'],
    ['would stop commits', muchToReplay, { ...onlySynchronous, self: aSelf('beta', { ha: 'manage' }) }, 'not_allowed'],
    ['has failed', {}, { ...allowed, ...copyFailed }, { failed: 'disk full' }],
    ['has failed, and is no longer allowed', {}, { ...never, ...copyFailed }, 'not_allowed'],
    ['is impossible', unrestartable, allowed, { failed: cannotRestart }],
  ])('a slot that is older than the template, and a file copy that %s', (_, look, over, fileCopy) => {
    expect(verdictOf(standby({ ...templateAt(0x3001n), ...look }, over))).toMatchObject(
      notReady({ code: 'not_here', cause: { code: 'older_than_template_waits', fileCopy } }),
    );
  });
});

describe('a slot that is not followed', () => {
  const tagged = { self: aSelf('beta', { tags: { ...noTags, nofailover: true } }) };
  const old = copy({ name: 'old' });

  test.each<[string, View, string]>([
    ['the primary has none of its name', standby(old), 'not_on_primary'],
    ['the primary has none of its name, whatever the tags', standby(old, tagged), 'not_on_primary'],
    ['a consumer has created it here', standby({ ...old, versionNum: 160_010 }), 'consumers_own'],
  ])('is an orphan if %s', (_, view, code) => {
    expect(verdictOf(view, 'old')).toEqual({ kind: 'orphan', reason: { code } });
  });

  test('does not hide in the member key that a declared physical slot of its name is missing', () => {
    const view = standby(old, { config: aConfig({ slots: new Map([['old', { type: 'physical' }]]) }) });
    const { slots } = wantedMember({ ...view, verdicts: verdictsOf(view) }, []);
    expect(slots.get('old')).toMatchObject({ type: 'physical', verdict: { kind: 'not_ready' } });
  });

  test('is the last copy if the primary has lost it', () => {
    const lost = new Map([['orders', { from: 0x3000n, why: 'it was dropped', atWallMs: nowWallMs }]]);
    const view = standby({}, keys({ status: statusKey({ logical: new Map(), lost }) }));
    expect(verdictOf(view)).toEqual({ kind: 'orphan', reason: { code: 'last_copy' } });
  });

  test.each<[string, Partial<LogicalSlot>]>([
    ['temporary', { name: 'old', temporary: true }],
    ['a template', { name: templateName('shop') }],
  ])('has no verdict if it is %s', (_, slot) => {
    expect(entryOf(standby(copy(slot)), slot.name)).toBeUndefined();
  });
});

describe("a former primary's slots are still those of its consumers", () => {
  const leader = aKey('beta', { modifyIndex: 30, session: 'session-beta' });
  const former = (look: Partial<ServerLook> = {}, over: Partial<View> = {}): View =>
    standby({ receiver: null, ...look }, { ...keys({ leader }), ...over });

  test('so they are ready without a read, and despite a drill from before its term', () => {
    const drills = { kind: 'unreadable', why: 'the file is damaged' } as const;
    const memory = { ...usual.memory, slots: new Map() };
    expect(verdictOf(former({ drills }, { memory }))).toEqual({ kind: 'ready' });
  });

  test('so one that `status` does not list yet is no orphan', () => {
    expect(entryOf(former(copy({ name: 'new' })), 'new')).toBeUndefined();
  });

  const remote = { end: 0x5000n, atWallMs: nowWallMs, timeline: 1, catalogXmin: 700, isDemoted: false };
  const standbyCluster = {
    host: 'remote.test',
    port: null,
    primarySlotName: null,
    followSlots: true,
    recovery: {},
    createReplicaMethods: [],
  };

  test.each<[string, View]>([
    ['Consul has not been read', former({}, { consul: { ...usual.consul, keys: null } })],
    ['another member leads', former({}, keys({}))],
    ['it streams from another server', former({ receiver: aStandbyLook().receiver })],
    ['it leads a standby cluster', former({}, { config: aConfig({ lead: { ...aConfig().lead, standbyCluster } }) })],
    ['`status` is from another timeline', former({ timeline: 2 })],
    ['`status` is from another term', former({}, keys({ leader, status: statusKey({ term: 20 }) }))],
    ['`status` describes a remote primary', former({}, keys({ leader, status: statusKey({ remote }) }))],
  ])('unless %s', (_, view) => {
    expect(isStillItsConsumers(view, view.local.look!)).toBe(false);
  });
});
