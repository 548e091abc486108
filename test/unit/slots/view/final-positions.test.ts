import { describe, expect, test } from 'vitest';
import { lastAdvances, withFinalPositions } from '../../../../src/slots/view/final-positions.ts';
import { after, statusKey, type Undated } from '../../../support/situations.ts';
import { aLogicalSlot, aPrimaryLook, aStandbyLook, aView, nowMs, someKeys } from '../../../support/turns.ts';

const slotAt = (position: bigint, over = {}) => [
  aLogicalSlot({ confirmedFlushLsn: position, identity: '1-1', ...over }),
];
const seen = (look: ReturnType<typeof aStandbyLook>): Undated => ({ kind: 'look', startedAtMs: nowMs + 10, look });
const published = (position: bigint, timeline = 1): Undated => ({
  kind: 'keys',
  keys: someKeys({ status: statusKey({ timeline }, { slots: new Map([['orders', position]]) }) }),
});

describe("a stopped primary's last position", () => {
  const stopped = { kind: 'server_trouble', trouble: 'not_running', why: 'stopped', copyInterrupted: false } as const;
  const saved = (position: bigint): Undated => ({ ...stopped, atShutdown: new Map([['orders', position]]) });
  const finalOf = (...events: Undated[]) => {
    const view = after(aView('beta'), [published(0x3000n), seen(aPrimaryLook({ slots: slotAt(0x3400n) })), ...events]);
    return withFinalPositions(view, view.consul.keys!.status!.value!).slots.get('orders');
  };

  test('is the further one of the saved and the polled position', () => {
    expect([finalOf(saved(0x3800n)), finalOf(saved(0x2000n))]).toEqual([0x3800n, 0x3400n]);
  });

  test.each([
    ['the server crashed', [stopped]],
    ['the slot was dropped after the last poll', [{ ...stopped, atShutdown: new Map() }]],
    [
      'the slot was created again',
      [seen(aPrimaryLook({ slots: slotAt(0x3600n, { identity: '2-2' }) })), saved(0x3800n)],
    ],
    ['status is of another timeline', [saved(0x3800n), published(0x3000n, 2)]],
  ])('is not published if %s', (_, events) => {
    expect(finalOf(...events)).toBe(0x3000n);
  });
});

describe('before a promotion, a copy', () => {
  const targetsOf = (over: object, timeline = 1) => {
    const look = aStandbyLook({ slots: slotAt(0x3000n, over) });
    return lastAdvances(after(aView('beta'), [published(0x3800n, timeline), seen(look)])).map(({ target }) => target);
  };

  test('is advanced to the published position', () => {
    expect(targetsOf({})).toEqual([0x3800n]);
  });

  test.each([
    ['PostgreSQL synchronizes it', { synced: true }, 1],
    ['it has another plugin', { plugin: 'other' }, 1],
    ['the position is of another timeline', {}, 2],
  ])('stays where it is if %s', (_, over, timeline) => {
    expect(targetsOf(over, timeline)).toEqual([]);
  });
});
