import { describe, expect, test } from 'vitest';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { LogicalSlot } from '../../../../src/domain/slot.ts';
import { unprotectedBecause } from '../../../../src/slots/view/protection.ts';
import type { SlotMemory } from '../../../../src/turn/view.ts';
import { aLogicalSlot, aStandbyLook, aView, nowMs } from '../../../support/turns.ts';

const usual = aView('beta', { verdicts: [] });

/** Unless they are given, the copy, the link and the start of the protection are all at xid 700. */
function codeFor(known: Partial<SlotMemory>, look: Partial<ServerLook> = {}, copy: Partial<LogicalSlot> = {}) {
  const slots = new Map([['orders', { ...usual.memory.slots.get('orders')!, ...known }]]);
  const view = { ...usual, memory: { ...usual.memory, slots } };
  return unprotectedBecause(view, aStandbyLook(look), aLogicalSlot(copy))?.code ?? 'protected';
}

test('a copy without a catalog_xmin protects no catalog rows', () => {
  expect(codeFor({}, {}, { catalogXmin: null })).toBe('no_catalog_xmin');
});

test('a link that has passed the copy ends the protection, unless the next poll may show that the copy has moved too', () => {
  const older = { catalogXmin: 699 };
  expect(codeFor({ protectedFrom: 699 }, {}, older)).toBe('link_protects_less');
  expect(codeFor({ protectedFrom: 699, doubtedAtMs: nowMs }, {}, older)).toBe('protected');
});

describe('a copy that needs rows from before its protection began (S2.14)', () => {
  test.each([
    ['is protected on 16 once replay has reached that point', 160_000, 0x4f00n, 'protected'],
    ['is not protected on 16 before that', 160_000, 0x4f01n, 'catalog_rows_older'],
    ['is not protected on 16 if that point is unknown', 160_000, null, 'catalog_rows_older'],
    ['is not protected on 15, which invalidates no slot', 150_018, 0x4f00n, 'catalog_rows_older'],
  ])('%s', (_, versionNum, protectedSinceLsn, code) => {
    expect(codeFor({ protectedFrom: 701, protectedSinceLsn }, { versionNum, replayedLsn: 0x4f00n })).toBe(code);
  });
});
