import { describe, expect, test } from 'vitest';
import { wantedSlotHistory } from '../../../../src/plan/slots/slot-history.ts';
import { decodeLedger, encodeLedger } from '../../../../src/postgres/files/ledger.ts';
import type { View } from '../../../../src/view/view.ts';
import { after, statusKey, type Undated } from '../../../support/situations.ts';
import { aKey, aLogicalSlot, aPrimaryLook, aStandbyLook, aView, nowMs, someKeys } from '../../../support/turns.ts';

const slotAt = (position: bigint, identity = '1-1') => [aLogicalSlot({ confirmedFlushLsn: position, identity })];
const seen = (look: ReturnType<typeof aStandbyLook>): Undated => ({ kind: 'look', startedAtMs: nowMs + 10, look });
const onStandby = (position: bigint, over = {}) =>
  seen(aStandbyLook({ slots: slotAt(position), receivedLsn: 0x9000n, replayedLsn: 0x9000n, ...over }));

function published(position: bigint, timeline = 1, branch = 0x9000n): Undated {
  const line = { timeline: 1, lsn: branch, reason: 'promoted', timestamp: null, newLeader: 'alpha' };
  const status = statusKey({ timeline }, { slots: new Map([['orders', position]]) });
  return { kind: 'keys', keys: someKeys({ status, ...(timeline === 1 ? {} : { history: aKey([line]) }) }) };
}

function gapsOfPromotion(view: View) {
  expect(view.verdicts.find(({ slot }) => slot === 'orders')?.verdict.kind).toBe('ahead');
  const { slots, timeline } = view.local.look!;
  const promoted = after(view, [seen(aPrimaryLook({ slots, timeline: timeline + 1 }))]);
  return wantedSlotHistory(promoted)?.at(-1)?.gaps;
}

const gap = [{ slot: 'orders', from: 0x3000n, to: 0x3800n }];

describe('a copy that is ahead because the published position went back', () => {
  const advanced = after(aView('beta'), [published(0x3800n), onStandby(0x3800n)]);
  const ahead = after(advanced, [published(0x3000n)]);

  test('leaves no gap when it is promoted', () => {
    expect(gapsOfPromotion(ahead)).toEqual([]);
  });

  test('leaves no gap after a restart of the agent', () => {
    const ledger = decodeLedger(encodeLedger(ahead.ledger!));
    expect(gapsOfPromotion(after(aView('beta', { ledger }), [onStandby(0x3800n)]))).toEqual([]);
  });

  test('is recorded in the ledger only once it is ahead', () => {
    expect(advanced.ledger?.slots.get('orders')?.consumedTo).toBeUndefined();
    expect(ahead.ledger?.slots.get('orders')?.consumedTo).toBe(0x3800n);
  });

  test('leaves a gap if somebody advanced it further', () => {
    expect(gapsOfPromotion(after(ahead, [onStandby(0x3900n)]))).toMatchObject([{ slot: 'orders', to: 0x3900n }]);
  });

  test('leaves a gap if the standby had not replayed that far', () => {
    const copied = [published(0x3800n), onStandby(0x3800n, { replayedLsn: 0x3400n })];
    const view = after(aView('beta'), [...copied, published(0x3000n, 2, 0x3400n), onStandby(0x3800n, { timeline: 2 })]);
    expect(gapsOfPromotion(view)).toMatchObject(gap);
  });
});

describe('the slot of a former primary', () => {
  const demoted = (read: bigint, { branch = 0x9000n, identity = '1-1' } = {}) =>
    after(aView('beta'), [
      seen(aPrimaryLook({ slots: slotAt(read) })),
      published(0x3000n, 2, branch),
      onStandby(0x3800n, { timeline: 2, slots: slotAt(0x3800n, identity) }),
    ]);

  test('leaves no gap as far as the consumer read it', () => {
    expect(gapsOfPromotion(demoted(0x3800n))).toEqual([]);
  });

  test.each([
    ['was advanced since', demoted(0x3400n)],
    ['is beyond the end of its timeline', demoted(0x3800n, { branch: 0x3400n })],
    ['is another slot of the same name', demoted(0x3800n, { identity: '2-2' })],
  ])('leaves a gap if it %s', (_, view) => {
    expect(gapsOfPromotion(view)).toMatchObject(gap);
  });
});
