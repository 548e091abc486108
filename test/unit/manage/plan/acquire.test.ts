import { describe, expect, test } from 'vitest';
import { cannotLeadOn, planPrimaryAcquires } from '../../../../src/manage/plan/acquire.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aTerm,
  down,
  joined,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
  term,
  vacantKeys,
} from '../../../support/lead.ts';
import { aKey, sessionOf } from '../../../support/turns.ts';

type Pieces = NonNullable<Parameters<typeof managed>[1]>;

const keys = vacantKeys({ members: membersKey('alpha', 'beta') });

/** The last leader, whose leader key was deleted. */
function alpha({ lead, ...pieces }: Pieces = {}): View {
  return managed('alpha', { keys, lead: joined({ vacant: {} }, lead), ...pieces });
}

describe('the leader key', () => {
  test('is taken by a running primary while nobody holds it', () => {
    expect(planPrimaryAcquires(alpha())).toMatchObject([
      { kind: 'act', action: { kind: 'acquire_leader', session: sessionOf('alpha') } },
    ]);
  });

  test.each<[string, View]>([
    ['without a session', alpha({ view: { session: { kind: 'none', why: 'expired' } } })],
    ['while the server is down', alpha({ local: down(null) })],
    ['for a standby', managed('beta', { keys, lead: { vacant: {} } })],
    ['by its holder', managed('alpha', { renewedAgoMs: 5_000 })],
    ['from another session', managed('alpha', { keys: managedKeys({ leader: aKey('alpha', { session: 'other' }) }) })],
  ])('is neither taken nor awaited %s', (_title, view) => expect(planPrimaryAcquires(view)).toEqual([]));

  test('is postponed, with the reason, while the primary must not lead', () => {
    expect(planPrimaryAcquires(alpha({ renewedAgoMs: 5_000 }))).toEqual([
      { kind: 'hold', hold: { subject: 'leader key', why: { code: 'lease_short' } } },
    ]);
  });
});

describe('a primary without the leader key', () => {
  test.each([
    ['lease', 'lease_over_stop_first'],
    ['session', 'lease_over_stop_first'],
    ['key', undefined],
    ['released', undefined],
  ] as const)('must stop first only if it has lost its lease or session: %s', (why, code) => {
    expect(cannotLeadOn(alpha({ lead: { deposed: { term, why } } }))?.code).toBe(code);
  });

  test('may lead again after its lease if it was left unfenced in a pause', () => {
    const config = leadConfig({}, { pause: true });
    expect(cannotLeadOn(alpha({ config, lead: { deposed: { term, why: 'lease' }, guard: null } }))).toBeNull();
  });

  const history = aKey([{ timeline: 1, lsn: 0x4000n, reason: '', timestamp: null, newLeader: null }]);
  const members = new Map(keys.members).set('beta', memberKeyOf('beta', { role: 'primary' }));

  test.each<[string, Pieces]>([
    ['foreign_to_scope', { look: { systemIdentifier: '1' } }],
    ['led_elsewhere', { lead: { data: { ledUnder: 'service/other' } } }],
    ['failsafe_unlisted', { keys: { ...keys, failsafe: aKey(new Map([['beta', 'http://beta.test:8008']])) } }],
    ['led_since', { keys: { ...keys, terms: aKey([aTerm(), aTerm({ term: 40, leader: 'beta' })]) } }],
    ['old_timeline', { keys: { ...keys, history } }],
    ['other_primaries', { keys: { ...keys, members } }],
  ])('must not lead: %s', (code, pieces) => expect(cannotLeadOn(alpha(pieces))?.code).toBe(code));
});
