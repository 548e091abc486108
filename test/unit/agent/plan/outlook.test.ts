import { describe, expect, test } from 'vitest';
import { sayOutlook } from '../../../../src/agent/plan/outlook-words.ts';
import { outlookOfView } from '../../../../src/agent/plan/outlook.ts';
import { outlookOf, withoutConsul } from '../../../../src/cluster/outlook.ts';
import type { ClusterKeys, Member } from '../../../../src/domain/cluster.ts';
import { type DynamicConfig, noTags } from '../../../../src/domain/config.ts';
import { defaultConfig } from '../../../../src/domain/default-config.ts';
import type { SlotVerdict, Verdict } from '../../../../src/domain/slot.ts';
import { aKey, aLogicalReport, aMember, aStatus, aView, nowMs, sessionOf, someKeys } from '../../../support/turns.ts';

const ready: Verdict = { kind: 'ready' };
const notHere: Verdict = {
  kind: 'not_ready',
  reason: { code: 'told', as: 'not_here', text: 'not on this standby yet: it is made' },
};

interface Of {
  readonly slots?: Readonly<Record<string, Verdict>>;
  /** Why it could not lead. */
  readonly unfit?: string | null;
  readonly over?: Partial<Member>;
  readonly problems?: readonly string[];
}

/** A standby of a cluster that slotkeeper leads. */
function standby(name: string, { slots = { orders: ready }, unfit = null, over = {}, problems = [] }: Of = {}): Member {
  const verdicts = Object.entries(slots).map(([slot, verdict]): readonly [string, SlotVerdict] => {
    const position = verdict.kind === 'ready' ? 0x3000n : null;
    return [slot, { slot, type: 'logical', verdict, position }];
  });
  const member = aMember(name, { slots: new Map(verdicts), ...over });
  return { ...member, extras: { ...member.extras!, candidacy: { unfit }, problems } };
}

/** `alpha` leads; the primary has the slots that the first standby speaks of. */
function cluster(standbys: Readonly<Record<string, Member>>, over: Partial<ClusterKeys> = {}): ClusterKeys {
  const members = Object.entries({ alpha: aMember('alpha'), ...standbys }).map(
    ([name, member]) => [name, aKey(member, { session: sessionOf(name) })] as const,
  );
  const names = [...(Object.values(standbys)[0]?.slots.keys() ?? ['orders'])];
  const status = aStatus();
  const logical = new Map(names.map((name) => [name, aLogicalReport()]));
  const slots = new Map(names.map((name) => [name, 0x3000n]));
  return someKeys({
    members: new Map(members),
    status: aKey({ ...status, slots, extras: { ...status.extras!, logical } }),
    ...over,
  });
}

const configured = (over: Partial<DynamicConfig>) => ({ config: aKey({ ...defaultConfig, ...over }) });
const say = (keys: ClusterKeys): string => sayOutlook(outlookOf(keys));

describe('slotkeeper leads', () => {
  test('the only standby takes over, with its slot', () => {
    expect(say(cluster({ beta: standby('beta') }))).toBe(
      'If the primary (alpha) died now: beta takes over in about a second (30 s if the host is gone); slot orders survives.',
    );
  });

  test('a slot that is not ready is told with its reason and what mends it', () => {
    const slots = { audit: ready, billing: notHere, orders: ready };
    expect(say(cluster({ beta: standby('beta', { slots, problems: ['restart_never'] }) }))).toBe(
      'If the primary (alpha) died now: beta takes over in about 3 s (30 s if the host is gone); 2 of 3 slots survive. ' +
        'Slot billing would be lost, because it is not on beta yet. Hint: let its consumer read a new change, ' +
        'or run `slotkeeper edit-config --set failover_slots.restart=allow`. ' +
        'Risk: each standby restarts once for a slot that needs a file copy, as every slot does before PostgreSQL 16. Commits that need that standby wait meanwhile. Without postgresql.commands, a server that systemd started then runs outside its unit.',
    );
  });

  test('of two that stream the one with more slots is first, and the other one counts as well', () => {
    const slots = { orders: notHere };
    const outlook = outlookOf(cluster({ beta: standby('beta', { slots }), gamma: standby('gamma') }));
    expect(outlook).toMatchObject({ successor: 'gamma', orElse: ['beta'], takesOverMs: 1_000 });
    expect(outlook.slots).toMatchObject([{ slot: 'orders', outcome: 'lost', on: 'beta' }]);
    expect(sayOutlook(outlook)).toContain(
      'gamma (or beta, if it has more WAL by then) takes over in about a second (30 s if the host is gone); ' +
        'slot orders survives on gamma. Slot orders would be lost on beta, because it is not on beta yet.',
    );
  });

  test('one that does not stream is no rival of one that does', () => {
    const away = standby('beta', { over: { replicationState: null } });
    expect(outlookOf(cluster({ beta: away, gamma: standby('gamma') }))).toMatchObject({
      successor: 'gamma',
      orElse: [],
    });
  });

  test('one that is being restarted may be back in time', () => {
    const away = standby('beta', { slots: {}, unfit: 'its server is not running', over: { state: 'restarting' } });
    const outlook = outlookOf(cluster({ gamma: standby('gamma'), beta: away }));
    expect(outlook).toMatchObject({ successor: 'gamma', orElse: ['beta'], slots: [{ outcome: 'goes_on' }] });
  });

  test('where it is the only one, it takes over once it is back', () => {
    const away = standby('beta', { slots: {}, unfit: 'its server is not running', over: { state: 'restarting' } });
    expect(outlookOf(cluster({ beta: away }))).toMatchObject({ takesOverMs: null, afterHostLossMs: null });
    expect(say(cluster({ beta: away }))).toBe(
      'If the primary (alpha) died now: beta takes over once its server has started; ' +
        'the state of the slots is unknown: its server is not running.',
    );
  });

  test('one that is starting takes over in synchronous mode only if it is listed', () => {
    const beta = standby('beta', { slots: {}, unfit: 'its server is not running', over: { state: 'starting' } });
    const successorWith = (...standbys: string[]): string | null =>
      outlookOf(
        cluster(
          { beta },
          {
            ...configured({ lead: { ...defaultConfig.lead, synchronousMode: true } }),
            sync: aKey({ leader: 'alpha', standbys }),
          },
        ),
      ).successor;
    expect([successorWith('beta'), successorWith()]).toEqual(['beta', null]);
  });

  test('one whose starts keep failing does not take over', () => {
    const problems = ['server_start_failed'];
    const beta = standby('beta', { slots: {}, unfit: 'it is down', over: { state: 'starting' }, problems });
    expect(outlookOf(cluster({ beta })).successor).toBeNull();
  });

  test('whom an operator has asked for is the one', () => {
    const failover = aKey({ leader: null, candidate: 'gamma', scheduledAt: null, force: false });
    const keys = cluster({ beta: standby('beta'), gamma: standby('gamma') }, { failover });
    expect(outlookOf(keys)).toMatchObject({ successor: 'gamma', orElse: [] });
  });

  test('a priority decides among equals', () => {
    const tags = { ...noTags, failoverPriority: 5 };
    const keys = cluster({ beta: standby('beta'), gamma: standby('gamma', { over: { tags } }) });
    expect(outlookOf(keys)).toMatchObject({ successor: 'gamma', orElse: ['beta'] });
  });

  const present = cluster({ alpha: standby('alpha'), beta: standby('beta') });
  const gone = { ...present, members: new Map([...present.members, ['beta', aKey(standby('beta'))] as const]) };

  test.for<[string, ClusterKeys, string]>([
    ['there is no standby', cluster({ alpha: standby('alpha') }), 'there is no other member'],
    [
      'the only one may not',
      cluster({ beta: standby('beta', { unfit: 'it is tagged nofailover' }) }),
      'beta cannot lead: it is tagged',
    ],
    ['it is gone', gone, 'beta is not'],
    [
      'the cluster is paused',
      cluster({ beta: standby('beta') }, configured({ pause: true })),
      'the cluster is paused. Hint',
    ],
  ])('nobody takes over where %s', ([, keys, why]) => {
    expect(say(keys)).toContain(`If the primary (alpha) died now: no standby takes over, because ${why}`);
    expect(outlookOf(keys)).toMatchObject({ successor: null, takesOverMs: null });
  });

  test('nobody leads: who takes over is known, what becomes of the slots is not', () => {
    expect(say(cluster({ beta: standby('beta') }, { leader: null }))).toMatch(
      /^There is no leader: beta.* is about to take over; the state of the slots is unknown: there is no leader\.$/,
    );
  });

  test('a standby cluster has no slots to lose', () => {
    const lead = { ...defaultConfig.lead, standbyCluster: { host: 'far' } as never };
    const keys = cluster({ beta: standby('beta', { slots: {} }) }, configured({ lead }));
    expect(say(keys)).toMatch(
      /^If the standby leader \(alpha\) died now: beta takes over .*; there are no logical slots/,
    );
  });
});

describe('somebody else promotes', () => {
  const observed = (member: Member): Member => ({ ...member, extras: { ...member.extras!, candidacy: null } });

  test('the best standby is named, and what would be lost on each other one', () => {
    const keys = cluster({
      beta: observed(standby('beta', { slots: { audit: notHere, orders: ready } })),
      gamma: observed(standby('gamma', { slots: { audit: ready, orders: ready } })),
    });
    expect(say(keys)).toBe(
      'If the primary (alpha) died now: gamma is the best standby to promote; both slots survive. On beta, slot audit would be lost.',
    );
    expect(outlookOf(keys)).toMatchObject({ promotes: 'others', takesOverMs: null });
  });

  test('a pause is not about it', () => {
    expect(outlookOf(cluster({ beta: observed(standby('beta')) }, configured({ pause: true }))).successor).toBe('beta');
  });
});

describe('what becomes of a slot', () => {
  const told = (kind: 'ahead' | 'not_ready' | 'lost', as: string): Verdict => ({
    kind,
    reason: { code: 'told', as, text: 'why; and more' },
  });
  const outcomeOf = (found: SlotVerdict | null, confirmed = 0x3000n, receiveLsn = confirmed) => {
    const keys = cluster({ beta: standby('beta') });
    const member = { ...standby('beta'), receiveLsn, slots: new Map(found === null ? [] : [['orders', found]]) };
    const status = { ...keys.status!.value!, slots: new Map([['orders', confirmed]]) };
    const members = new Map([...keys.members, ['beta', aKey(member, { session: 's' })] as const]);
    return outlookOf({ ...keys, members, status: aKey(status) }).slots[0]?.outcome;
  };
  const found = (verdict: Verdict, position: bigint | null): SlotVerdict => ({
    ...{ slot: 'orders', type: 'logical', verdict, position },
  });

  test.for<[string, SlotVerdict | null, string]>([
    ['ready', found(ready, 0x2f00n), 'goes_on'],
    ['ahead of its consumer', found(told('ahead', 'ahead'), 0x4000n), 'gap'],
    ['there, but not proved', found(told('not_ready', 'no_catalog_xmin'), 0x3000n), 'gap'],
    ['not there', found(notHere, null), 'lost'],
    ['invalidated', found(told('lost', 'invalidated'), 0x3000n), 'lost'],
    ['not spoken of', null, 'lost'],
  ])('%s', ([, verdict, outcome]) => {
    expect(outcomeOf(verdict)).toBe(outcome);
  });

  test('ready, and behind its consumer by less than the catch-up can read', () => {
    expect(outcomeOf(found(ready, 0x3000n), 0x3000n + 500n * 1_048_576n)).toBe('goes_on');
  });

  test('ready, but too far behind its consumer for the catch-up', () => {
    expect(outcomeOf(found(ready, 0x3000n), 0x3000n + (5n << 30n))).toBe('repeats');
  });

  test('ready, but far behind, and synchronized by PostgreSQL, which has no catch-up', () => {
    const synchronized = { ...found(ready, 0x3000n), method: 'native' } as const;
    expect(outcomeOf(synchronized, 0x3000n + 17n * 1_048_576n)).toBe('repeats');
  });

  test('ready, on a standby that lacks the WAL which it would resend', () => {
    expect(outcomeOf(found(ready, 0x3000n), 0x3000n + (5n << 30n), 0x4000n)).toBe('goes_on');
  });

  test('one that no standby has is told with the command that protects it', () => {
    const keys = cluster({ beta: standby('beta') });
    const status = keys.status!.value!;
    const command = `slotkeeper edit-config --set 'slots.own={"type":"logical"}'`;
    const text = 'no standby has it, and the next failover loses it';
    const verdict: Verdict = { kind: 'unprotected', reason: { code: 'told', as: 'unprotected', text, command } };
    const own: SlotVerdict = { slot: 'own', type: 'logical', verdict, position: 0x3000n };
    const alpha = aKey(aMember('alpha', { slots: new Map([['own', own]]) }), { session: 's' });
    const extras = { ...status.extras!, unprotected: new Map([['own', 0x3000n]]) };
    const members = new Map([...keys.members, ['alpha', alpha] as const]);
    expect(say({ ...keys, members, status: aKey({ ...status, extras }) })).toContain(
      `1 of 2 slots survives. Slot own would be lost, because no standby has it. Hint: run \`${command}\`. Risk: each standby restarts once`,
    );
  });
});

test('without Consul nobody takes over', () => {
  const keys = cluster({ beta: standby('beta') });
  const consul = { keys, contact: { kind: 'broken', sinceMs: nowMs - 5_000, why: 'refused' } } as const;
  const sentence =
    'Consul does not answer. The outcome of a failover is unknown. Clients can still write: alpha does not need Consul for that.';
  expect(sayOutlook(outlookOfView(aView('beta', { consul })))).toBe(sentence);
  expect(sayOutlook(withoutConsul(null, null))).toBe('Consul does not answer. The outcome of a failover is unknown.');
});
