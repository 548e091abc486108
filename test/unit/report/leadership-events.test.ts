import { describe, expect, test } from 'vitest';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import { leaderEvents } from '../../../src/report/changes/leadership-events.ts';
import { aRequest, aTerm, leadConfig, managed, vacantKeys } from '../../support/lead.ts';
import { after } from '../../support/situations.ts';
import { aKey, nowWallMs, sessionOf } from '../../support/turns.ts';

/** What `beta` tells when `alpha` does not lead any more. */
function vacancyWith(keys: Partial<ClusterKeys> = {}): unknown {
  const before = managed('beta');
  return leaderEvents(before, after(before, [{ kind: 'keys', keys: vacantKeys(keys) }]))[0];
}

test('who takes over names the last leader also where its agent was started since', () => {
  const terms = aKey([aTerm({ leader: 'alpha' })]);
  const vacant = managed('beta', { keys: vacantKeys({ terms }), lead: { lastLeader: null } });
  const leader = aKey('beta', { session: sessionOf('beta'), modifyIndex: 60 });
  const leading = after(vacant, [{ kind: 'keys', keys: vacantKeys({ terms, leader }) }]);
  expect(leaderEvents(vacant, leading)).toMatchObject([
    { leader: 'beta', former: 'alpha' },
    { kind: 'leader_changed', to: 'beta' },
  ]);
});

describe('a leader that leads no more', () => {
  test('without a request is a failure, of which the first that is left tells', () => {
    expect(vacancyWith()).toMatchObject({ to: 'vacant', former: 'alpha', askedMs: null, isEcho: false });
  });

  test('has no successor during a pause', () => {
    expect(vacancyWith()).not.toMatchObject({ candidates: [] });
    const before = managed('beta', { config: leadConfig({}, { pause: true }) });
    const vacant = managed('beta', { config: leadConfig({}, { pause: true }), keys: vacantKeys() });
    expect(leaderEvents(before, vacant)[0]).toMatchObject({ to: 'vacant', candidates: [] });
  });

  test('hands over where that was asked for, to whom was named', () => {
    expect(vacancyWith({ failover: aRequest({ candidate: 'gamma' }) })).toMatchObject({
      askedMs: expect.any(Number) as number,
      candidates: ['gamma'],
    });
  });

  test('before the time that an operator has set is a failure all the same', () => {
    const scheduledAt = new Date(nowWallMs + 3_600_000).toISOString();
    const vacancy = vacancyWith({ failover: aRequest({ candidate: 'gamma', scheduledAt }) });
    expect(vacancy).toMatchObject({ askedMs: null });
    expect(vacancy).not.toMatchObject({ candidates: ['gamma'] });
  });
});
