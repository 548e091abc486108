import { describe, expect, test } from 'vitest';
import type { Ledger, LedgerSlot } from '../../../../src/domain/local.ts';
import type { Reason } from '../../../../src/domain/reason.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { lossOf, undecodableBecause } from '../../../../src/slots/view/decodable.ts';
import { aLedger, aLogicalSlot } from '../../../support/turns.ts';

function ledgerWith(over: Partial<LedgerSlot> = {}): Ledger {
  const orders = { ...aLedger('beta').slots.get('orders')!, identity: 'orders#1', ...over };
  return aLedger('beta', { slots: new Map([['orders', orders]]) });
}

const hadSnapshot = ledgerWith({ usesSnapshot: true });

describe('a copy is known to decode from its start (S2.15)', () => {
  test.each<[string, Ledger, Partial<LogicalSlot>]>([
    ['its snapshot is on disk', hadSnapshot, {}],
    ['its mappings are complete', hadSnapshot, { mappings: { kind: 'complete' } }],
    ['it never had a snapshot', ledgerWith(), { snapshotOnDisk: false }],
    ['no transaction ran at its start', hadSnapshot, { snapshotOnDisk: false, startsWithoutSnapshot: true }],
    ['the agent cannot check the snapshot', hadSnapshot, { snapshotOnDisk: null }],
  ])('if the ledger has the proof and %s', (_, ledger, copy) => {
    expect(undecodableBecause(ledger, aLogicalSlot(copy))).toBeNull();
  });

  const noSnapshot: Reason = { code: 'snapshot_missing', snapshot: '0-2000.snap' };

  test.each<[string, Ledger | null, Partial<LogicalSlot>, Reason]>([
    ['the ledger has not been read', null, {}, { code: 'agent_started' }],
    ['the proof is for an earlier slot of its name', ledgerWith(), { identity: 'orders#2' }, { code: 'agent_started' }],
    ['the ledger has no proof', ledgerWith({ decodable: false }), {}, noSnapshot],
    ['its snapshot is gone', hadSnapshot, { snapshotOnDisk: false }, noSnapshot],
    [
      'it has neither a proof nor a restart position',
      ledgerWith({ decodable: false }),
      { restartLsn: null },
      { code: 'snapshot_missing', snapshot: 'of its start' },
    ],
    [
      'its mappings are being checked',
      ledgerWith(),
      { mappings: { kind: 'checking' } },
      { code: 'mappings_unchecked' },
    ],
    [
      'a mapping is missing',
      ledgerWith(),
      { mappings: { kind: 'failed', why: 'no file' } },
      { code: 'mappings_missing', message: 'no file' },
    ],
  ])('but not if %s', (_, ledger, copy, reason) => {
    expect(undecodableBecause(ledger, aLogicalSlot(copy))).toEqual(reason);
  });
});

test('a copy is not lost because the agent cannot check its WAL', () => {
  expect(lossOf(aLogicalSlot({ walOnDisk: null }))).toBeNull();
});
