import type { SlotDrill } from '../../../domain/drill.ts';
import { type Lsn, minLsn } from '../../../domain/lsn.ts';
import { dataDirectory } from '../../../postgres/files/data-directory.ts';
import { recordsBetween, UnreadableWal } from '../../../postgres/wal/wal-scan.ts';
import { walSource } from '../../../postgres/wal/wal-source.ts';
import { slotPositions } from './drill-facts.ts';
import { notChecked, notUsable, replaceCopy } from './findings.ts';
import { DrillLimit } from './limit.ts';
import { connectTo, type DrillRequest, using } from './request.ts';
import { isPromotable } from './slot-watch.ts';
import { mayBeTorn, type Standby } from './standby-copy.ts';

/**
 * A failure, after a look at the real WAL that the copy needs. Damage there shows in many ways, such as an error in decoding or
 * a server that does not start, and it stays whatever the copy's verdict was.
 */
export async function withCause(
  request: DrillRequest,
  standby: Standby,
  failure: SlotDrill,
  signal: AbortSignal,
): Promise<SlotDrill> {
  const { slot, reason, plugin, isOfState = false } = failure;
  if (failure.damagedBefore !== undefined) return failure;
  const damage = await walDamageOf(request, standby, slot, signal).catch(() => null);
  if (damage !== null) {
    const remedy = `restore that WAL file from the primary, or wait until the consumer has passed it and ${replaceCopy(request, slot)}`;
    const why = isOfState || reason === null ? damage.message : reason;
    return { ...notUsable(slot, why, remedy), plugin, damagedBefore: damage.before };
  }
  if (isOfState || !mayBeTorn(standby.server)) return failure;
  const why = `${reason ?? ''}; but full_page_writes is off, so the drill's copy may be at fault`;
  return notChecked(slot, new DrillLimit(why, 'if further drills report the same, treat the slot as broken'));
}

/** Verifies the checksum of every record that the copy needs, within `--max-wal`. Null = no damage is known. */
function walDamageOf(
  { standby: endpoint, dataDir, maxWalBytes }: DrillRequest,
  { server }: Standby,
  name: string,
  signal: AbortSignal,
): Promise<{ readonly message: string; readonly before: Lsn } | null> {
  return using(connectTo(endpoint, endpoint.address.database, signal), async (connection) => {
    const needed = async (): Promise<{ readonly from: Lsn; readonly until: Lsn } | null> => {
      const { slots, end } = await connection.run(slotPositions(), signal);
      const copy = slots.find((each) => each.name === name && isPromotable(each));
      if (copy?.restartLsn == null || copy.confirmedLsn === null) return null;
      return { from: copy.restartLsn, until: minLsn(end, copy.confirmedLsn + BigInt(maxWalBytes)) };
    };
    const range = await needed();
    if (range === null) return null;
    const wal = await walSource(dataDirectory(dataDir), Number(server.settings['wal_segment_size']));
    try {
      const records = recordsBetween(wal, range, () => true, signal);
      while ((await records.next()).done !== true);
      return null;
    } catch (error) {
      if (!(error instanceof UnreadableWal)) throw error;
      // The standby may remove the WAL that a copy has released meanwhile.
      return (await needed())?.from === range.from ? { message: error.message, before: range.until } : null;
    }
  });
}
