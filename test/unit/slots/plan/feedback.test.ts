import { describe, expect, test } from 'vitest';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import { noTags } from '../../../../src/domain/config.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aConfig,
  actionsOf,
  after,
  done,
  failed,
  holdOf,
  kindsOf,
  later,
  statusKey,
  withSettings,
} from '../../../support/situations.ts';
import { aKey, aLedger, aMember, aSelf, aStandbyLook, aView, nowMs, someKeys } from '../../../support/turns.ts';

const off = { hotStandbyFeedback: false };
const nothingFollowed = {
  consul: {
    contact: { kind: 'good', atMs: 0 } as const,
    keys: someKeys({ status: statusKey({ logical: new Map() }) }),
  },
};
const noSlots = (view: View): View => ({ ...view, local: { ...view.local, look: { ...view.local.look!, slots: [] } } });
const nofailover = { self: aSelf('beta', { tags: { ...noTags, nofailover: true } }) };
const unfollowing = (over: Partial<View> = {}) => noSlots(aView('beta', { ...nothingFollowed, ...over }));

describe('hot_standby_feedback', () => {
  const gamma = aMember('gamma', { extras: { ...aMember('gamma').extras!, upstream: 'beta', needsFeedback: true } });
  const cases: readonly (readonly [string, View, readonly string[]])[] = [
    ['is on and needed', aView('beta'), []],
    ['is off and needed', withSettings('beta', off), ['on']],
    ['is off, and the slots are only about to come', noSlots(withSettings('beta', off)), ['on']],
    ['is not needed any more', unfollowing(), ['reset']],
    [
      'is not needed any more while it is off for a moment',
      noSlots(withSettings('beta', off, nothingFollowed)),
      ['reset'],
    ],
    [
      'is off in the files and not needed',
      noSlots(withSettings('beta', off, { ...nothingFollowed, ledger: aLedger('beta', { feedbackSet: false }) })),
      [],
    ],
    [
      'is not needed, but was not switched on by slotkeeper',
      unfollowing({ ledger: aLedger('beta', { feedbackSet: false, settingsSet: [] }) }),
      [],
    ],
    [
      'is not needed as far as a member without a leader can tell',
      unfollowing({ consul: { contact: { kind: 'good', atMs: 0 }, keys: someKeys({ leader: null }) } }),
      [],
    ],
    [
      'is needed further down',
      unfollowing({
        ...nofailover,
        consul: {
          ...nothingFollowed.consul,
          keys: { ...nothingFollowed.consul.keys, members: new Map([...someKeys().members, ['gamma', aKey(gamma)]]) },
        },
      }),
      [],
    ],
    ['is not needed on a member without slots', noSlots(withSettings('beta', off, nofailover)), ['reset']],
    ['does not matter on a primary', withSettings('alpha', off), []],
  ];
  test.each(cases)('%s', (_name, view, modes) => {
    expect(actionsOf(view, 'set_feedback').map((action) => action.mode)).toEqual(modes);
  });

  test('is switched on again when it was switched off, and the answer got lost', () => {
    const view = after(withSettings('beta', off, { config: aConfig() }), [
      done({ kind: 'set_feedback', mode: 'on' }, null),
      failed({ kind: 'set_feedback', mode: 'off' }),
    ]);
    const look = aStandbyLook({ settings: { ...aStandbyLook().settings, ...off } });
    const seen = after(view, [{ kind: 'look', startedAtMs: nowMs + 5_000, look }], 5_000);
    expect(actionsOf(seen, 'set_feedback')).toMatchObject([{ mode: 'on' }]);
  });

  test('is switched on again after 10 s, without blaming an option, when somebody has undone the change', () => {
    const look = { ...aStandbyLook(), settings: { ...aStandbyLook().settings, ...off } };
    const undone = after(withSettings('beta', off, { config: aConfig() }), [
      done({ kind: 'set_feedback', mode: 'on' }, null),
      { kind: 'look', startedAtMs: nowMs + 200, look: aStandbyLook() },
      { kind: 'look', startedAtMs: nowMs + 400, look },
    ]);
    const early = later(undone, 2_000);
    expect(kindsOf(early)).not.toContain('set_feedback');
    expect(problemsOf(early).map(({ code }) => code)).not.toContain('hot_standby_feedback');
    expect(actionsOf(later(undone, 10_000), 'set_feedback')).toMatchObject([{ mode: 'on' }]);
  });

  test('is not switched on in a loop where something else overrules it', () => {
    const look = aStandbyLook({ settings: { ...aStandbyLook().settings, ...off } });
    const tried = after(withSettings('beta', off, { config: aConfig() }), [
      done({ kind: 'set_feedback', mode: 'on' }, null),
      { kind: 'look', startedAtMs: nowMs + 200, look },
    ]);
    expect(kindsOf(tried)).not.toContain('set_feedback');
    const codes = (view: View): readonly string[] => problemsOf(view).map((problem) => problem.code);
    expect(codes(tried)).not.toContain('hot_standby_feedback');
    const overruled = later(tried, 1_000);
    expect(kindsOf(overruled)).not.toContain('set_feedback');
    expect(holdOf(overruled, 'hot_standby_feedback')).toContain('still reports it as off');
    expect(codes(overruled)).toContain('hot_standby_feedback');
    expect(kindsOf(later(tried, 60_000))).toContain('set_feedback');

    // rebuilt from another server, say: the setting went with the files
    const restarted = after(tried, [
      { kind: 'look', startedAtMs: nowMs + 400, look: { ...look, startedAtWallMs: look.startedAtWallMs + 1_000 } },
    ]);
    expect(kindsOf(restarted)).toContain('set_feedback');
  });
});

describe('feedback that the server above has not got yet', () => {
  const link = (catalogXmin: number | null) =>
    statusKey({ physical: new Map([['beta', { restartLsn: 0x4000n, xmin: 700, catalogXmin, active: true }]]) });
  const view = (catalogXmin: number | null, slots = aStandbyLook().slots): View => {
    const usual = aView('beta');
    return aView('beta', {
      consul: { contact: { kind: 'good', atMs: nowMs }, keys: someKeys({ status: link(catalogXmin) }) },
      local: { ...usual.local, look: aStandbyLook({ slots }) },
    });
  };
  const hurry = { kind: 'hurry_feedback' } as const;

  test('is sent at once, and not again while it is on its way', () => {
    expect(actionsOf(view(null), hurry.kind)).toEqual([hurry]);
    const sent = after(view(null), [
      done(hurry, null),
      { kind: 'look', startedAtMs: nowMs + 200, look: aStandbyLook() },
    ]);
    expect(actionsOf(sent, hurry.kind)).toEqual([]);
    expect(actionsOf(later(sent, 2_000), hurry.kind)).toEqual([hurry]);
  });

  test.each([
    ['that the server above has', view(700)],
    ['of slots that hold nothing', view(null, [])],
    [
      'of a standby that does not stream',
      { ...view(null), local: { ...view(null).local, look: aStandbyLook({ receiver: null }) } },
    ],
  ])('is not hurried %s', (_name, calm) => {
    expect(actionsOf(calm, hurry.kind)).toEqual([]);
  });
});

describe('an idle slot that is older than what the server above protects', () => {
  const tenSeconds = 10_000;
  /** `beta` has had the slot since long, which needs rows from 700 on; the slot on `alpha` is as old. */
  const view = (protectedFrom: number | null, over: Partial<View> = {}): View => {
    const physical = { restartLsn: 0x4000n, xmin: 700, catalogXmin: protectedFrom, active: true };
    const keys = someKeys({ status: statusKey({ physical: new Map([['beta', physical]]) }) });
    const at = aView('beta', {
      config: aConfig({}, { restart: 'allow' }),
      consul: { contact: { kind: 'good', atMs: nowMs }, keys },
      ...over,
    });
    const consumers = new Map([['orders', { position: 0x3000n, movedAtMs: nowMs }]]);
    return { ...at, memory: { ...at.memory, consumers } };
  };
  const modes = (at: View) => actionsOf(at, 'set_feedback').map(({ mode }) => mode);

  test('has feedback begun anew when its consumer does not move', () => {
    expect(modes(view(701))).toEqual([]);
    expect(modes(later(view(701), tenSeconds))).toEqual(['off']);
    expect(modes(later(view(700), tenSeconds))).toEqual([]);
  });

  test.each([
    ['while the cluster is paused', aConfig({ pause: true }, { restart: 'allow' })],
    ['where slots may not disturb a standby', aConfig({}, { restart: 'never' })],
  ])('waits %s', (_name, config) => {
    expect(modes(later(view(701, { config }), tenSeconds))).toEqual([]);
  });

  test('has it back when the server above protects nothing any more', () => {
    const settings = { ...aStandbyLook().settings, ...off };
    const switchedOff = (protectedFrom: number | null): View =>
      after(later(view(protectedFrom), tenSeconds), [
        done({ kind: 'set_feedback', mode: 'off' }, null),
        { kind: 'look', startedAtMs: nowMs + tenSeconds + 100, look: aStandbyLook({ settings }) },
      ]);
    expect(modes(switchedOff(701))).toEqual([]);
    expect(modes(later(switchedOff(701), 5_000))).toEqual(['on']);
    expect(modes(switchedOff(null))).toEqual(['on']);
    expect(switchedOff(null).ledger?.feedbackSet).toBe(true);
  });

  test('is tried again for a slot that was copied since', () => {
    const tried = after(later(view(701), tenSeconds), [done({ kind: 'set_feedback', mode: 'off' }, null)]);
    const request = { primaryUrl: '', slots: [], replace: [] };
    const copied = [{ name: 'orders', restartLsn: 0x2000n, snapshot: 'copied' }] as const;
    const again = after(tried, [
      done({ kind: 'copy_slots', session: '', request }, { copied, skipped: [], downMs: 500 }),
    ]);
    expect(modes(later(again, tenSeconds))).toEqual(['off']);
  });

  test('is not tried again for ten minutes', () => {
    const tried = after(later(view(701), tenSeconds), [done({ kind: 'set_feedback', mode: 'off' }, null)]);
    expect(modes(later(tried, tenSeconds))).toEqual([]);
    expect(modes(later(tried, 10 * 60_000))).toEqual(['off']);
  });
});
