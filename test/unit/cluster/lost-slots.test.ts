import { describe, expect, test } from 'vitest';
import { lostSlots } from '../../../src/cluster/lost-slots.ts';
import type { ClusterKeys, Member, MemberExtras } from '../../../src/domain/cluster.ts';
import { textOf } from '../../../src/domain/hints/hint.ts';
import { afterLoss } from '../../../src/domain/runbook/after-loss.ts';
import type { SlotVerdict } from '../../../src/domain/slot.ts';
import { leadConfig } from '../../support/lead.ts';
import { statusKey } from '../../support/situations.ts';
import { aKey, aLogicalReport, aMember, patronis, sessionOf, someKeys } from '../../support/turns.ts';

const lost = new Map([['orders', { from: 0x3000n, why: 'dropped', atWallMs: 0 }]]);
const lastCopy: SlotVerdict = {
  slot: 'orders',
  type: 'logical',
  verdict: { kind: 'orphan', reason: { code: 'last_copy' } },
  position: 0x3000n,
};

/** The primary has lost `orders`. */
function keysWith(members: Readonly<Record<string, Partial<Member>>>, over: Partial<ClusterKeys> = {}): ClusterKeys {
  const entries = Object.entries(members).map(
    ([name, more]) => [name, aKey(aMember(name, { slots: new Map(), ...more }), { session: sessionOf(name) })] as const,
  );
  return someKeys({ members: new Map(entries), status: statusKey({ lost, logical: new Map() }), ...over });
}

/** A standby that still has a copy of it. */
function aHolder(extras: Partial<MemberExtras> = {}, over: Partial<Member> = {}): Partial<Member> {
  return { slots: new Map([['orders', lastCopy]]), extras: { ...aMember('beta').extras!, ...extras }, ...over };
}

const hintIn = (keys: ClusterKeys): string | null => textOf(lostSlots(keys)[0]?.fix ?? null);

describe('a lost slot without a copy', () => {
  test('is critical, and is to be recreated', () => {
    const keys = keysWith({ alpha: {}, beta: {} });
    expect(lostSlots(keys)).toMatchObject([
      { found: 'orders: its consumer cannot get the changes since 0/3000 (dropped)', isCritical: true },
    ]);
    expect(hintIn(keys)).toBe(textOf(afterLoss('orders')));
  });

  test.for<[string, ClusterKeys, RegExp]>([
    ['there is no leader', keysWith({ beta: {} }, { leader: null }), /^first restore the primary$/],
    [
      'a promoted member awaits the leader key',
      keysWith({ alpha: {}, beta: { role: 'primary', timeline: 2 } }),
      /^wait until beta is the leader$/,
    ],
    [
      'a stopped standby may have one',
      keysWith({ alpha: {}, beta: {}, gamma: { state: 'stopped' } }),
      /^If possible, first bring back gamma as a standby, which may still have a copy\. Stop the consumer/,
    ],
  ])('is not to be recreated yet while %s', ([, keys, hint]) => {
    expect(hintIn(keys)).toMatch(hint);
  });

  test.for([
    [4, false],
    [5, true],
  ] as const)('warns that Patroni %i drops the copy of a former primary: %s', ([newestPatroni, warns]) => {
    const keys = keysWith({ alpha: {}, beta: { state: 'stopped' } }, { patroniCandidates: new Map(), newestPatroni });
    expect(hintIn(keys)?.includes('save that data directory first')).toBe(warns);
  });

  test('includes one whose only copy is on a standby that has diverged', () => {
    expect(hintIn(keysWith({ alpha: {}, beta: aHolder({ problems: ['diverged'] }) }))).toBe(
      textOf(afterLoss('orders')),
    );
  });
});

describe.for([
  ['with a copy', aHolder()],
  ['without a copy', {}],
] as const)('a slot that somebody has dropped, %s,', ([, beta]) => {
  const why = 'it was dropped on the primary';
  const gaps = [{ slot: 'orders', from: 0x3000n, to: null, why }];
  const keys = keysWith(
    { alpha: {}, beta },
    {
      status: statusKey({ lost: new Map([['orders', { from: 0x3000n, why, atWallMs: 0 }]]), logical: new Map() }),
      slotHistory: aKey([{ timeline: 1, leader: 'alpha', timestamp: '', slots: [], gaps, lossId: 7 }]),
    },
  );

  test('is the only kind of loss whose hint offers the acknowledgement', () => {
    const invalidated = new Map([['orders', { from: 0x3000n, why: 'PostgreSQL invalidated it', atWallMs: 0 }]]);
    const status = statusKey({ lost: invalidated, logical: new Map() });
    expect(hintIn({ ...keys, status })).not.toContain('acknowledge-loss');
  });

  test('has a hint that says how to end the report', () => {
    expect(hintIn(keys)).toContain('on purpose, remove any declaration of it, and run `slotkeeper acknowledge-loss 7`');
    expect(hintIn({ ...keys, acknowledgedLoss: aKey('7') })).toContain('on purpose, remove any declaration of it. ');
  });
});

describe('a lost slot with a copy', () => {
  test('is critical, and names the standby that has the copy, even if another has more WAL', () => {
    const keys = keysWith({ alpha: {}, beta: aHolder({}, { replicationState: null }), gamma: {} });
    expect(lostSlots(keys)).toMatchObject([
      {
        found: 'orders: its consumer cannot get the changes since 0/3000 from the primary (dropped)',
        isCritical: true,
      },
    ]);
    expect(hintIn(keys)).toMatch(/^beta still has a copy/);
  });

  test.for([
    [150_018, 'after a switchover, unless VACUUM has removed catalog rows that it needs. Keep'],
    [160_000, 'after a switchover. Keep'],
  ] as const)('is promised to work only from PostgreSQL 16 on: %i', ([serverVersionNum, words]) => {
    expect(hintIn(keysWith({ alpha: {}, beta: aHolder({ serverVersionNum }) }))).toContain(words);
  });

  const wait = 'wait until beta streams and has caught up';
  const promoted = { timeline: 2 };

  test.for<[string, ClusterKeys, string]>([
    ['there is no leader', keysWith({ beta: aHolder() }, { leader: null }), 'first restore the primary'],
    ['the standby does not stream', keysWith({ alpha: {}, beta: aHolder({}, { replicationState: null }) }), wait],
    ['the standby is on an older timeline', keysWith({ alpha: promoted, beta: aHolder() }), wait],
    [
      'the standby has no upstream after a promotion',
      keysWith({ alpha: promoted, beta: aHolder({ observes: true, upstream: null }) }),
      'first run `slotkeeper rejoin`',
    ],
    [
      'the standby is about to follow the new leader',
      keysWith({ alpha: promoted, beta: aHolder({ observes: true }) }),
      wait,
    ],
  ])('gets no switchover while %s', ([, keys, step]) => {
    expect(hintIn(keys)?.toLowerCase()).toContain(`until then. ${step}`);
  });

  test('gets no switchover that would lose another slot', () => {
    const status = statusKey({ lost, logical: new Map([['audit', aLogicalReport()]]) });
    const hint = hintIn(keysWith({ alpha: {}, beta: aHolder() }, { status }));
    expect(hint).toMatch(/first make audit ready on beta/i);
    expect(hint).not.toContain('--candidate');
  });

  test.for<SlotVerdict['verdict']>([
    { kind: 'ready' },
    {
      kind: 'not_ready',
      reason: { code: 'gate_awaits_primary', setting: 'synchronized_standby_slots', slots: ['alpha'] },
    },
  ])('gets the switchover if the other slot would lose nothing: $kind', (verdict) => {
    const status = statusKey({ lost, logical: new Map([['audit', aLogicalReport()]]) });
    const audit: SlotVerdict = { slot: 'audit', type: 'logical', position: 0x3000n, verdict };
    const beta = {
      ...aHolder(),
      slots: new Map([
        ['orders', lastCopy],
        ['audit', audit],
      ]),
    };
    expect(hintIn(keysWith({ alpha: {}, beta }, { status }))).toContain('--candidate beta');
  });

  const managed = aHolder({ candidacy: { unfit: null } });
  const besidePatroni = { patroniCandidates: patronis('beta') };
  const withSynchronous = (standby: string): Partial<ClusterKeys> => ({
    config: aKey(leadConfig({ synchronousMode: true })),
    sync: aKey({ leader: 'alpha', standbys: [standby] }),
  });

  test.for<[string, Partial<Member>, Partial<ClusterKeys>]>([
    ['slotkeeper demote --candidate beta', aHolder(), {}],
    ['slotkeeper switchover --candidate beta', managed, {}],
    ['slotkeeper switchover --candidate beta', managed, withSynchronous('beta')],
    ['slotkeeper failover --candidate beta', managed, withSynchronous('gamma')],
    ['patronictl switchover --candidate beta', aHolder(), besidePatroni],
    ['patronictl failover --candidate beta', aHolder(), { ...besidePatroni, ...withSynchronous('gamma') }],
  ])('is recovered with the command that the cluster accepts: %s', ([command, beta, over]) => {
    expect(hintIn(keysWith({ alpha: {}, beta }, over))).toContain(`\`${command}\``);
  });
});
