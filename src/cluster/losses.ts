// A loss stays in the health until an operator has acknowledged it.
//
// A slot with a gap works again, so no state of a server shows that its consumer lacks changes. Only `slot_history` does. The leader
// gives each entry that records a new loss an ID. Entries of earlier releases have none, so an upgrade raises no alert.
//
// An operator writes an ID into the key `slotkeeper/acknowledged_loss`, which covers that entry and those before it. A value that
// is no entry's ID covers nothing, so neither a typo nor a value written in advance can hide a later loss. Deleting a key would
// be simpler, but then a restore of Consul would acknowledge a loss. The leader also marks the covered entries, so that they stay
// acknowledged whatever becomes of that key, and the history may remove them.

import { listed } from '../base/listed.ts';
import { onceForEach } from '../base/once.ts';
import type { ClusterKeys, LostSlot, SlotHistoryEntry } from '../domain/cluster.ts';
import { awaitsAcknowledgement, droppedOnPrimary, isProved } from '../domain/loss.ts';
import { formatLsn } from '../domain/lsn.ts';
import { afterGap } from '../domain/runbook/after-loss.ts';
import { type Gap, tableSyncSlotPattern } from '../domain/slot.ts';
import { type Concern, mostNames, ofCluster } from './concern.ts';
import { withEachLossOnce } from './each-loss-once.ts';

/** A gap with the ID of its entry. */
export interface Loss extends Gap {
  readonly id: number;
}

/** The entries, with those marked that the operator's key covers. The others stay the same objects. */
export function withAcknowledgement(
  entries: readonly SlotHistoryEntry[],
  keys: ClusterKeys | null,
): readonly SlotHistoryEntry[] {
  const named = keys?.acknowledgedLoss?.value;
  const last = entries.findIndex(({ lossId }) => lossId !== undefined && String(lossId) === named);
  return entries.map((entry, index) =>
    index <= last && awaitsAcknowledgement(entry) ? { ...entry, isAcknowledged: true } : entry,
  );
}

/** The next entry of the history, with an ID unless it only adds to losses that are recorded already. */
export function withLossId(
  recorded: readonly SlotHistoryEntry[],
  entry: SlotHistoryEntry,
  nowWallMs: number,
): SlotHistoryEntry {
  // A counter would start again with a new history, and repeat an ID that is acknowledged.
  const lossId = Math.max(Math.floor(nowWallMs), ...recorded.map((each) => (each.lossId ?? 0) + 1));
  const identified = { ...entry, lossId };
  const read = withEachLossOnce([...recorded, identified]).find((each) => each.lossId === lossId);
  return read === undefined || lossesOf(read).length === 0 ? entry : identified;
}

/** A table synchronization that may have been interrupted usually starts again by itself, and has its own warning until then. */
function lossesOf({ gaps }: SlotHistoryEntry): readonly Gap[] {
  return gaps.filter((gap) => isProved(gap) || !tableSyncSlotPattern.test(gap.slot));
}

/** Oldest first. */
export const unacknowledgedLosses = onceForEach((keys: ClusterKeys): readonly Loss[] => {
  const entries = withAcknowledgement(keys.slotHistory?.value ?? [], keys);
  if (!entries.some(awaitsAcknowledgement)) return [];
  return withEachLossOnce(entries)
    .filter(awaitsAcknowledgement)
    .flatMap((entry) => {
      const id = entry.lossId;
      return id === undefined ? [] : lossesOf(entry).map((gap) => ({ ...gap, id }));
    });
});

/** The ID that acknowledges all gaps of this slot; null = none awaits that. */
export function newestLossOf(keys: ClusterKeys, slot: string): number | null {
  return unacknowledgedLosses(keys).findLast((loss) => loss.slot === slot)?.id ?? null;
}

/**
 * Whether somebody has dropped this slot, and has acknowledged that. For another loss an acknowledgement does not show that the slot
 * is unwanted, because it may be meant for another slot of the same failover.
 */
export function isDropAcknowledged(keys: ClusterKeys | null, slot: string, { from, why }: LostSlot): boolean {
  if (why !== droppedOnPrimary) return false;
  const entries = withAcknowledgement(keys?.slotHistory?.value ?? [], keys);
  const record = entries.findLast(({ gaps }) => gaps.some((gap) => gap.slot === slot && gap.from === from));
  return record?.isAcknowledged === true;
}

/** One concern for all of them. A slot that is still lost has its own, with the steps that must come first. */
export function lossConcerns(keys: ClusterKeys): readonly Concern[] {
  const losses = unacknowledgedLosses(keys).filter(({ slot }) => !isStillLost(keys, slot));
  const newest = losses.at(-1);
  if (newest === undefined) return [];
  const proved = losses.filter(isProved);
  const certainSlots = slotsOf(proved);
  const unproved = losses.filter(({ slot }) => !certainSlots.includes(slot));
  const statements = [...statementOn(proved, 'lost'), ...statementOn(unproved, 'may have missed')];
  const found = `${statements.join('; ')}; loss ${newest.id} is not acknowledged`;
  const warning: Concern = {
    ...ofCluster('loss', 'warning', found, afterGap(newest.id)),
    code: 'loss_unacknowledged',
    names: slotsOf(losses),
  };
  return proved.length === 0 ? [warning] : [{ ...warning, state: 'error', isCritical: true }];
}

function isStillLost({ status }: ClusterKeys, slot: string): boolean {
  const extras = status?.value?.extras;
  const stage = extras?.tableSyncs?.get(slot)?.stage;
  return extras?.lost.has(slot) === true || stage === 'lost' || stage === 'invalidated';
}

function statementOn(losses: readonly Loss[], verb: string): readonly string[] {
  const [first] = losses;
  if (first === undefined) return [];
  const slots = slotsOf(losses);
  if (slots.length > 1) return [`the consumers of ${listed(slots, 'and', mostNames)} ${verb} changes`];
  const subject = `the consumer of ${first.slot} ${verb} changes`;
  if (losses.length > 1) return [`${subject} in ${losses.length} ranges of WAL`];
  const end = first.to === null ? 'on' : `to ${formatLsn(first.to)}`;
  return [`${subject} from ${formatLsn(first.from)} ${end} (${first.why})`];
}

export function slotsOf(losses: readonly Loss[]): readonly string[] {
  return [...new Set(losses.map(({ slot }) => slot))].sort();
}
