import { expect, test } from 'vitest';
import type { ReplicationClient, ServerLook } from '../../../../src/domain/server.ts';
import { unreadyBecause } from '../../../../src/manage/plan/successors.ts';
import { leadConfig, managedKeys, memberKeyOf } from '../../../support/lead.ts';
import { aMember, aPrimaryLook } from '../../../support/turns.ts';

function obstacle(look: Partial<ServerLook>, stream: Partial<ReplicationClient>): string | undefined {
  const extras = { ...aMember('beta').extras!, candidacy: { unfit: null } };
  const members = new Map([
    ['alpha', memberKeyOf('alpha')],
    ['beta', memberKeyOf('beta', { extras })],
  ]);
  const replication = [{ ...aPrimaryLook().replication[0]!, ...stream }];
  const occasion = { kind: 'switchover', config: leadConfig({}), acceptsUnreadySlots: true } as const;
  return unreadyBecause(managedKeys({ members }), aPrimaryLook({ ...look, replication }), 'beta', occasion)?.code;
}

test('a candidate whose lag is unknown cannot take over at once', () => {
  expect(obstacle({}, {})).toBeUndefined();
  expect(obstacle({ currentLsn: null }, {})).toBe('candidate_lags');
  expect(obstacle({}, { replayLsn: null })).toBe('candidate_lags');
});
