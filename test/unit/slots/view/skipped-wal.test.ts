import { expect, test } from 'vitest';
import { memoryAfterFailure, memoryAfterStart } from '../../../../src/agent/view/memory.ts';
import { decodeStatus, encodeStatus } from '../../../../src/consul/codec/status.ts';
import type { Status } from '../../../../src/domain/cluster.ts';
import { lagBehind } from '../../../../src/domain/lag.ts';
import type { SkippedWal } from '../../../../src/domain/wal-skip.ts';
import { unfitBecause } from '../../../../src/manage/plan/fitness.ts';
import { skippedWal } from '../../../../src/slots/view/skipped-wal.ts';
import type { View } from '../../../../src/turn/view.ts';
import { managed, vacantKeys } from '../../../support/lead.ts';
import { aStatus } from '../../../support/turns.ts';

const segment = 16n * 1024n * 1024n;
const skip = { from: 0x5000n, to: 3n * segment };
const statusWith = (optime: bigint, ...skipped: SkippedWal[]): Status =>
  aStatus({ optime, extras: { ...aStatus().extras!, skipped } });
const after = (view: View, lastStatus: Status): View => ({ ...view, memory: { ...view.memory, lastStatus } });

test.each([
  ['before', 0x4000n, 0x1000n + 700n],
  ['inside', segment, 700n],
  ['after', 3n * segment + 200n, 500n],
  ['beyond the end of', 4n * segment, 0n],
])('a standby %s the skipped WAL lacks only the changes', (_where, position, lag) => {
  const status = decodeStatus(encodeStatus(statusWith(skip.to + 700n, skip)), () => expect.unreachable());
  expect(lagBehind(status, position)).toBe(lag);
});

test('a standby that has yet to receive the skipped WAL can take over', () => {
  const beta = managed('beta', { keys: vacantKeys() });
  expect(unfitBecause(after(beta, statusWith(skip.to + 700n, skip)))).toBeNull();
  expect(unfitBecause(after(beta, statusWith(skip.to + 700n)))).toMatchObject({ cause: { code: 'lags' } });
});

test('a new primary publishes its skip as far as it has got, and not once it has failed', () => {
  const beta = after(managed('beta'), statusWith(0x5000n, { from: 0x1000n, to: 0x9000n }));
  const action = { kind: 'promote', session: 's', term: 40, newestTimeline: 1, beyond: skip.to - 5n } as const;
  const promoted = { ...beta, memory: memoryAfterStart(beta, action) };
  const look = { ...beta.local.look!, timeline: 2 };
  const earlier = { from: 0x1000n, to: skip.from };
  expect(skippedWal(promoted, look, segment)).toEqual([earlier, { ...skip, to: segment }]);
  expect(skippedWal(promoted, look, 9n * segment)).toEqual([earlier, skip]);
  expect(skippedWal({ ...beta, memory: memoryAfterFailure(promoted.memory, action) }, look, 9n * segment)).toEqual([]);
});

test('a restarted agent keeps the skips of its own timeline', () => {
  const alpha = after(managed('alpha'), statusWith(skip.to, skip));
  expect(skippedWal(alpha, alpha.local.look!, 9n * segment)).toEqual([skip]);
});
