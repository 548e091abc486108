import { expect, test } from 'vitest';
import { outlookOf } from '../../../../src/cluster/outlook.ts';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import { unfitBecause } from '../../../../src/manage/plan/fitness.ts';
import { managed, managedKeys } from '../../../support/lead.ts';
import { after } from '../../../support/situations.ts';

const optime = 0x300_0000n;

/** The primary has switched WAL files since the standby's last look. Its slot there shows how far it has flushed. */
function switched(restartLsn: bigint, active = true): ClusterKeys {
  const keys = managedKeys({ index: 101 });
  const { extras, ...status } = keys.status!.value!;
  const physical = new Map([['beta', { ...extras!.physical.get('beta')!, restartLsn, active }]]);
  return { ...keys, status: { ...keys.status!, value: { ...status, optime, extras: { ...extras!, physical } } } };
}

const unfitWith = (keys: ClusterKeys) => unfitBecause(after(managed('beta'), [{ kind: 'keys', keys }]));

test('a standby that has confirmed a WAL switch does not lag, although its last look is older', () => {
  expect(outlookOf(switched(optime)).lacks).toBeNull();
  expect(unfitWith(switched(optime))).toBeNull();
});

test('it lags if its slot is behind or unused, and in an election only its own position counts', () => {
  for (const keys of [switched(0x4000n), switched(optime, false)]) {
    expect(outlookOf(keys).lacks).toBeGreaterThan(0x200_0000n);
    expect(unfitWith(keys)).toMatchObject({ cause: { code: 'lags' } });
  }
  expect(unfitWith({ ...switched(optime), leader: null })).toMatchObject({ cause: { code: 'lags' } });
});
