import { describe, expect, test } from 'vitest';
import {
  adviceOn,
  asTold,
  codeOf,
  commandOf,
  isSameReason,
  type Reason,
  sentenceOf,
} from '../../../src/domain/reason.ts';

describe('two reasons mean the same', () => {
  test.each<[Reason, Reason]>([
    [
      { code: 'ahead', isRead: false, position: 0x3000n, confirmed: 0x2f00n },
      { code: 'ahead', isRead: false, position: 0x3100n, confirmed: 0x3000n },
    ],
    [
      { code: 'failed', count: 3, seconds: 7, message: 'timeout' },
      { code: 'failed', count: 4, seconds: 12.5, message: 'timeout' },
    ],
    [
      { code: 'snapshot_missing', snapshot: '0-16B3748.snap' },
      { code: 'snapshot_missing', snapshot: '0-26B3748.snap' },
    ],
  ])('%o', (one, other) => {
    expect(isSameReason(one, other)).toBe(true);
  });

  test.each<[Reason, Reason]>([
    [
      { code: 'no_physical_slot', member: 'node_1' },
      { code: 'no_physical_slot', member: 'node_2' },
    ],
    [{ code: 'feedback_off' }, { code: 'feedback_not_on' }],
    [
      { code: 'not_here', cause: null },
      { code: 'not_here', cause: { code: 'restart_not_allowed' } },
    ],
  ])('but not %o', (one, other) => {
    expect(isSameReason(one, other)).toBe(false);
  });
});

test('a reason says those that it is made of', () => {
  const cause: Reason = { code: 'template_missing' };
  expect(sentenceOf({ code: 'not_here', cause } as Reason)).toBe(
    'not on this standby yet: the template slot, from which new slots are copied, does not exist here yet',
  );
});

test('what others read has the code and the words, and stays as it is when it is told again', () => {
  const reason: Reason = { code: 'wal_removed' };
  const told = { code: 'told', as: 'wal_removed', text: 'its WAL was removed' };
  expect(asTold(reason)).toEqual(told);
  expect(asTold(asTold(reason))).toEqual(told);
  expect(codeOf(asTold(reason))).toBe('wal_removed');
});

test('the command that mends it travels beside the words', () => {
  const reason: Reason = { code: 'unprotected', command: 'slotkeeper edit-config --set a=b' };
  expect(commandOf(asTold(reason))).toBe(reason.command);
  expect(sentenceOf(asTold(reason))).not.toContain('edit-config');
  expect(adviceOn(asTold(reason))).toBe(`${sentenceOf(reason)}; do: ${reason.command}`);
});

test('a problem that holds something back is known by its own code', () => {
  expect(codeOf({ code: 'problem', problem: 'max_replication_slots', what: 'no room' })).toBe('max_replication_slots');
});
