import { expect, test } from 'vitest';
import { plan } from '../../../../src/plan/plan.ts';
import { after } from '../../../support/situations.ts';
import { aKey, aMember, aPhysicalSlot, aPrimaryLook, aView, nowMs, someKeys } from '../../../support/turns.ts';

test.each<[string, bigint, boolean, readonly string[], boolean]>([
  ['a standby that cannot stream', 384n, false, ['no_stream'], true],
  ['the same, while it is little', 16n, false, ['no_stream'], false],
  ['a standby that restarts', 384n, false, [], false],
  ['a standby that stays away', 4_096n, false, [], true],
  ['a standby that catches up', 4_096n, true, [], false],
])('the WAL that a physical slot retains for %s', (_name, mebibytes, active, problems, isReported) => {
  const beta = aMember('beta');
  const members = new Map(someKeys().members).set('beta', aKey({ ...beta, extras: { ...beta.extras!, problems } }));
  const slots = [aPhysicalSlot({ name: 'beta', active, restartLsn: 0x5000n })];
  const view = after(aView('alpha'), [
    { kind: 'keys', keys: someKeys({ members }) },
    { kind: 'look', startedAtMs: nowMs, look: aPrimaryLook({ slots, currentLsn: 0x5000n + (mebibytes << 20n) }) },
  ]);
  expect(plan(view).problems.some(({ code }) => code === 'idle_slot_wal')).toBe(isReported);
});
