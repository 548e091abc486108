import { describe, expect, test } from 'vitest';
import { whyNot } from '../../../../src/cluster/candidates.ts';
import { outlookOf } from '../../../../src/cluster/outlook.ts';
import type { ClusterKeys, Member } from '../../../../src/domain/cluster.ts';
import { noTags } from '../../../../src/domain/config.ts';
import { unreadySlots } from '../../../../src/manage/plan/fitness.ts';
import { priorityForPatroni } from '../../../../src/manage/plan/patroni-priority.ts';
import { synchronousNames } from '../../../../src/manage/plan/sync-mode.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leadConfig, managed, managedKeys, memberKeyOf, vacantKeys, withConfig } from '../../../support/lead.ts';
import { after, statusKey } from '../../../support/situations.ts';
import { newPromise } from '../../../support/sync-writes.ts';
import { aKey, aMember, aPrimaryLook, aStatus } from '../../../support/turns.ts';

const ready: Partial<Member> = {
  slots: new Map([['orders', { slot: 'orders', type: 'logical', verdict: { kind: 'ready' }, position: 0x3000n }]]),
};
const without: Partial<Member> = { slots: new Map() };
const patroni: Partial<Member> = { ...without, extras: null };
const preferred: Partial<Member> = { ...without, tags: { ...noTags, syncPriority: 5 } };

function keysWith(beta: Partial<Member>, gamma: Partial<Member>, standbys: readonly string[] = []): ClusterKeys {
  return managedKeys({
    status: statusKey({ declared: ['orders'] }),
    sync: aKey({ leader: 'alpha', standbys }),
    members: new Map(Object.entries({ alpha: {}, beta, gamma }).map(([name, over]) => [name, memberKeyOf(name, over)])),
  });
}

describe('the synchronous standby', () => {
  function leader(keys: ClusterKeys, promotionGuard: 'prefer' | 'require' = 'prefer', betaLsn = 0x5000n): View {
    const { replication, settings } = aPrimaryLook();
    const isListed = keys.sync?.value?.standbys.length === 1;
    return managed('alpha', {
      keys,
      config: leadConfig({ synchronousMode: true, promotionGuard }),
      look: {
        replication: [
          { ...replication[0]!, syncState: isListed ? 'sync' : 'async', replayLsn: betaLsn },
          { ...replication[0]!, applicationName: 'gamma', syncState: 'async' },
        ],
        settings: { ...settings, synchronousStandbyNames: isListed ? '1 ("beta")' : '' },
      },
    });
  }
  /** Polls once. Before that, everything that the leader remembers becomes older. */
  function polled(view: View, olderMs = 0, keys = view.consul.keys): View {
    const past = { ...view, nowMs: view.nowMs - olderMs, consul: { ...view.consul, keys } };
    return {
      ...after(past, [{ kind: 'look', startedAtMs: view.nowMs, look: view.local.look! }], 0),
      nowMs: view.nowMs,
    };
  }
  const names = (view: View): string | null => withConfig(synchronousNames, view);

  test.each([
    ['ready slots to none', without, ready],
    ["ready slots to Patroni's copies", patroni, ready],
    ["Patroni's copies to none", without, patroni],
  ])('is chosen by preferring %s', (_, beta, gamma) => {
    expect(names(leader(keysWith(beta, gamma)))).toBe('1 ("gamma")');
  });

  test('is replaced only after 10 s, and stays listed while its successor catches up', () => {
    const view = leader(keysWith(without, ready, ['beta']));
    expect(names(polled(view, 9_000))).toBe('1 ("beta")');
    expect(names(polled(view, 10_000))).toBe('2 ("beta","gamma")');
    expect(newPromise(polled(view, 10_000))).toBeUndefined();
  });

  test('is not replaced for an advantage that was interrupted', () => {
    const keys = keysWith(without, ready, ['beta']);
    const equal = polled(polled(leader(keys), 20_000), 5_000, keysWith(ready, ready, ['beta']));
    expect(names(polled(equal, 4_000, keys))).toBe('1 ("beta")');
  });

  const observer = { ...ready, extras: { ...aMember('gamma').extras!, observes: true as const } };
  test.each([
    ['has a lower sync_priority', leader(keysWith(preferred, ready, ['beta']))],
    ['is never promoted', leader(keysWith(without, observer, ['beta']))],
    ['lags', leader(keysWith(without, ready, ['beta']), 'prefer', 0x500_0000n)],
  ])('is not replaced by one that %s', (_, view) => {
    expect(names(polled(view, 10_000))).toBe('1 ("beta")');
  });

  test('is replaced despite its priority if promotion_guard would not let it lead', () => {
    expect(names(polled(leader(keysWith(preferred, ready, ['beta']), 'require'), 10_000))).toBe('2 ("beta","gamma")');
  });
});

describe('the next leader', () => {
  test.each([without, patroni])('is not a member that reports no slots (%#)', (beta) => {
    expect(outlookOf(keysWith(beta, ready)).successor).toBe('gamma');
  });

  test('counts its missing slots even if its agent has never seen a leader', () => {
    const view = managed('beta', { keys: vacantKeys(), look: { slots: [] } });
    const memory = { ...view.memory, asStandby: null, lastStatus: aStatus() };
    expect(unreadySlots({ ...view, verdicts: [], memory })).toBe(1);
  });

  test('of a switchover may be a Patroni only if the slots are declared', () => {
    const occasion = { kind: 'switchover', config: leadConfig({}) } as const;
    const keys = keysWith(patroni, without);
    expect(whyNot(keys, 'beta', occasion)).toBeNull();
    const refusal = { code: 'candidate_slots_unready', slots: ['orders'] };
    expect(whyNot({ ...keys, status: statusKey({ declared: [] }) }, 'beta', occasion)).toMatchObject(refusal);
    expect(whyNot(keys, 'gamma', occasion)).toMatchObject(refusal);
  });

  test('outranks a Patroni only while it has more ready slots and can lead', () => {
    const keys = { ...keysWith(ready, patroni), sync: null };
    expect(priorityForPatroni(managed('beta', { keys }))).toBe(2);
    expect(priorityForPatroni(managed('beta', { keys, look: { slots: [] } }))).toBeNull();
    expect(priorityForPatroni(managed('beta', { keys, config: leadConfig({}, { pause: true }) }))).toBeNull();
    expect(priorityForPatroni(managed('beta'))).toBeNull();
  });
});
