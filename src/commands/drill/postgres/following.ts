import type { SlotDrill } from '../../../domain/drill.ts';
import { formatLsn } from '../../../domain/lsn.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { slotPositions } from './drill-facts.ts';
import { notChecked } from './findings.ts';
import { asking, DrillLimit, runAgain } from './limit.ts';
import { connectTo, type DrillRequest, using } from './request.ts';

/** PostgreSQL's own synchronization sleeps for up to 30 s. */
const followsWithinMs = 40_000;
const pollMs = 200;
/** A native copy can stand still until a catalog changes (FACTS 3). */
const remedy = `check that the agents on both servers run, and ${runAgain}; if PostgreSQL synchronizes the slot, ANALYZE a table with rows in its database on the primary just before`;

/**
 * Nothing can be compared before the primary's position. A copy that stays there may be left from an earlier slot of that name,
 * and would deliver changes that the consumer's slot never had, or fail on them. PostgreSQL does not record where a slot began,
 * so the copy must catch up. Returns findings for the slots that have passed, but whose copies do not.
 */
export async function notFollowing(
  request: DrillRequest,
  passed: readonly SlotDrill[],
  signal: AbortSignal,
): Promise<readonly SlotDrill[]> {
  if (passed.length === 0) return [];
  const connecting = asking('the standby', () => connectTo(request.standby, request.standby.address.database, signal));
  return using(connecting, (standby) => stillBehind(request, standby, passed, signal));
}

async function stillBehind(
  { clock, onProgress }: DrillRequest,
  standby: Connection,
  passed: readonly SlotDrill[],
  signal: AbortSignal,
): Promise<readonly SlotDrill[]> {
  const deadlineMs = clock.monotonicMs() + followsWithinMs;
  for (;;) {
    const { slots } = await asking('the standby', () => standby.run(slotPositions(), signal));
    const behind = passed.flatMap(({ slot, range }) => {
      const position = slots.find(({ name }) => name === slot)?.confirmedLsn ?? null;
      if (position === null) return notChecked(slot, new DrillLimit('the copy was dropped during the drill', runAgain));
      if (range === null || position >= range.from) return [];
      const why = `the copy stays at ${formatLsn(position)}, behind the primary's slot, so it may be left from an earlier slot of that name`;
      return notChecked(slot, new DrillLimit(why, remedy));
    });
    if (behind.length === 0 || clock.monotonicMs() >= deadlineMs) return behind;
    onProgress("Waiting for the copies to reach the primary's positions");
    await pause(clock, pollMs, signal);
  }
}
