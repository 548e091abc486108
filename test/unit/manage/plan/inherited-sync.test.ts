import { describe, expect, test } from 'vitest';
import type { SyncState } from '../../../../src/domain/lead.ts';
import { namesToWaitFor } from '../../../../src/domain/synchronous.ts';
import { aTerm, leadConfig, managed, managedKeys } from '../../../support/lead.ts';
import { actionsOf, kindsOf } from '../../../support/situations.ts';
import { aKey, aStandbyLook, sessionOf } from '../../../support/turns.ts';

const config = leadConfig({ synchronousMode: true, synchronousModeStrict: true });

/** `beta` holds the leader key, and its server is still a standby. */
function elected(sync: SyncState, names = namesToWaitFor([])) {
  const keys = managedKeys({
    config: aKey(config),
    leader: aKey('beta', { modifyIndex: 40, session: sessionOf('beta') }),
    terms: aKey([aTerm(), aTerm({ term: 40, leader: 'beta', timeline: null })]),
    sync: aKey(sync),
  });
  const settings = { ...aStandbyLook().settings, synchronousStandbyNames: names };
  return managed('beta', { keys, config, look: { settings } });
}

const written = (view: ReturnType<typeof elected>) => actionsOf(view, 'publish_sync')[0]?.sync;
const inherited = { leader: 'beta', standbys: ['alpha'] };

describe('an elected standby in strict mode', () => {
  test('keeps the former leader and the other standbys in the key sync', () => {
    expect(written(elected({ leader: 'alpha', standbys: ['beta'] }))).toMatchObject(inherited);
    expect(written(elected({ leader: 'alpha', standbys: ['beta', 'gamma'] }))?.standbys).toEqual(['alpha', 'gamma']);
  });

  test('is promoted only when commits would wait for them', () => {
    expect(kindsOf(elected(inherited))).toContain('promote');
    expect(kindsOf(elected(inherited, 'alpha'))).toContain('promote');
    expect(kindsOf(elected(inherited, ''))).not.toContain('promote');
    expect(written(elected(inherited, ''))?.standbys).toEqual([]);
  });

  test('lists the former leader with no more WAL than a rewind leaves it', () => {
    const data = new Map([['alpha', { id: 'a', position: 0x900_000n }]]);
    const sync = written(elected({ leader: 'alpha', standbys: ['beta'], data }));
    expect(sync?.data?.get('alpha')).toEqual({ id: 'a', position: 0x5000n });
  });

  test('without room for its promotion is no candidate', () => {
    const promotionObstacles = [{ kind: 'disk', path: 'pg_wal', neededBytes: 1 }] as const;
    const member = actionsOf(managed('beta', { look: { promotionObstacles } }), 'publish_member')[0]?.member;
    expect(member).toMatchObject({ extras: { candidacy: { unfitCode: 'no_room' } } });
  });
});
