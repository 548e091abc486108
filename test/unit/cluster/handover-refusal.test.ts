import { expect, test } from 'vitest';
import { impossibleBecause, isPromotionOpen } from '../../../src/cluster/handover-refusal.ts';
import { decodeMember, encodeMember } from '../../../src/consul/codec/member.ts';
import type { ClusterKeys, MemberExtras, MemberRole } from '../../../src/domain/cluster.ts';
import { aRequest, leadConfig, managedKeys, memberKeyOf, membersKey } from '../../support/lead.ts';
import { aKey, aMember, sessionOf } from '../../support/turns.ts';

/** The keys after `beta` has published this. */
function keysWith(extras: Partial<MemberExtras>, role: MemberRole = 'replica'): ClusterKeys {
  const text = encodeMember(aMember('beta', { role, extras: { ...aMember('beta').extras!, ...extras } }));
  const beta = memberKeyOf(
    'beta',
    decodeMember(text, (place) => expect.fail(place))!,
  );
  return managedKeys({ members: new Map([...membersKey('alpha'), ['beta', beta]]) });
}

const refused = 'switchover is not possible: no good candidates have been found';

test.each<[Partial<MemberExtras>, string | null]>([
  [{ candidacy: { unfit: 'no device', unfitCode: 'watchdog_required' } }, `${refused}: beta cannot lead: no device`],
  [{ observes: true }, `${refused}: beta runs with ha: observe and never promotes its server`],
  [{ candidacy: { unfit: 'the request lifts this', unfitCode: 'paused' } }, null],
  [{ candidacy: { unfit: 'an older agent gives no code' } }, null],
])('a request is refused in advance only for a lasting obstacle: %j', (extras, why) => {
  const request = aRequest().value!;
  expect(impossibleBecause(request, keysWith(extras), leadConfig({}))).toBe(why);
  expect(
    impossibleBecause({ ...request, scheduledAt: '2099-01-01T00:00:00Z' }, keysWith(extras), leadConfig({})),
  ).toBeNull();
});

test('a handover has not succeeded before the promotion', () => {
  const elected = { failover: aRequest(), leader: aKey('beta', { session: sessionOf('beta') }) };
  const candidacy = { unfit: null };
  expect(isPromotionOpen({ ...keysWith({ candidacy }), ...elected })).toBe(true);
  expect(isPromotionOpen({ ...keysWith({ candidacy }, 'primary'), ...elected })).toBe(false);
});
