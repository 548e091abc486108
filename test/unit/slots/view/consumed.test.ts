import { describe, expect, test } from 'vitest';
import { decodeLedger, encodeLedger } from '../../../../src/postgres/files/ledger.ts';
import { wantedSlotHistory } from '../../../../src/slots/plan/slot-history.ts';
import type { View } from '../../../../src/turn/view.ts';
import { after, statusKey, type Undated } from '../../../support/situations.ts';
import {
  aKey,
  aLedger,
  aLogicalSlot,
  aPrimaryLook,
  aStandbyLook,
  aView,
  nowMs,
  someKeys,
} from '../../../support/turns.ts';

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

describe('a copy that a consumer reads on the standby', () => {
  const replication = [{ ...aPrimaryLook().replication[0]!, slotName: 'orders' }];
  const read = (position: bigint) => onStandby(position, { replication });

  test('leaves no gap as far as that consumer moved it', () => {
    const polls = [onStandby(0x3000n), read(0x3200n), read(0x3400n), onStandby(0x3800n), onStandby(0x3800n)];
    expect(gapsOfPromotion(after(aView('beta'), polls))).toEqual([]);
  });

  test.each([
    ['before', [onStandby(0x3000n), onStandby(0x3400n), read(0x3800n)]],
    ['afterwards', [onStandby(0x3000n), read(0x3400n), onStandby(0x3400n), onStandby(0x3800n)]],
  ])('leaves a gap if somebody advanced it %s', (_, polls) => {
    expect(gapsOfPromotion(after(aView('beta'), polls))).toMatchObject(gap);
  });
});

describe('a copy that is not proved to be decodable', () => {
  const ledgerWith = (known: object) => {
    const ledger = aLedger('beta');
    return { ...ledger, slots: new Map([['orders', { ...ledger.slots.get('orders')!, ...known }]]) };
  };
  const unproved = (position: bigint) =>
    onStandby(position, {
      slots: [{ ...slotAt(position)[0], snapshotOnDisk: false, startsWithoutSnapshot: false }],
    });
  const verdictOf = (view: View) => view.verdicts.find(({ slot }) => slot === 'orders')?.verdict;

  test('is not ready, and leaves a gap, although it is also ahead', () => {
    const ledger = ledgerWith({ decodable: false, firstRestartLsn: null });
    const view = after(aView('beta', { ledger }), [published(0x3800n), unproved(0x3800n), published(0x3000n)]);
    expect(verdictOf(view)).toMatchObject({ kind: 'not_ready', reason: { code: 'snapshot_missing' } });
    const promoted = after(view, [seen(aPrimaryLook({ slots: slotAt(0x3800n), timeline: 2 }))]);
    expect(wantedSlotHistory(promoted)?.at(-1)?.gaps).toMatchObject([{ slot: 'orders', from: 0x3000n, to: null }]);
  });

  test.each([
    ['1-1', 'ready'],
    ['2-2', 'not_ready'],
  ])('with the identity 1-1, and a ledger about %s that is read after the first poll, is %s', (identity, kind) => {
    const read: Undated = { kind: 'ledger', ledger: ledgerWith({ identity }) };
    expect(verdictOf(after(aView('beta', { ledger: null }), [unproved(0x3000n), read]))?.kind).toBe(kind);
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

  describe('whose agent was down during the demotion', () => {
    const led = after(aView('beta'), [seen(aPrimaryLook({ slots: slotAt(0x3400n) }))]);
    const found = (position: bigint) => onStandby(position, { timeline: 2, slots: slotAt(position) });
    const restarted = (view: View, polls: Undated[], branch = 0x9000n) =>
      after(aView('beta', { ledger: decodeLedger(encodeLedger(view.ledger!)) }), [
        published(0x3000n, 2, branch),
        ...polls,
      ]);

    test('leaves no gap', () => {
      expect(gapsOfPromotion(restarted(led, [found(0x3800n)]))).toEqual([]);
    });

    test.each([
      ['is beyond the end of its timeline', restarted(led, [found(0x3800n)], 0x3400n)],
      ['was advanced after the first poll', restarted(led, [found(0x3600n), found(0x3800n), found(0x3800n)])],
      ['was advanced between two later runs', restarted(restarted(led, [found(0x3600n)]), [found(0x3800n)])],
    ])('leaves a gap if it %s', (_, view) => {
      expect(gapsOfPromotion(view)).toMatchObject(gap);
    });
  });

  test.each([
    ['was advanced since', demoted(0x3400n)],
    ['is beyond the end of its timeline', demoted(0x3800n, { branch: 0x3400n })],
    ['is another slot of the same name', demoted(0x3800n, { identity: '2-2' })],
  ])('leaves a gap if it %s', (_, view) => {
    expect(gapsOfPromotion(view)).toMatchObject(gap);
  });
});
