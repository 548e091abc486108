import { advanceBytes, withinCatchUp } from '../domain/advance-cost.ts';
import { type ClusterKeys, leaderName, type Member, type Status } from '../domain/cluster.ts';
import type { Advice } from '../domain/hints/hint.ts';
import { minLsn } from '../domain/lsn.ts';
import { codeOf, type Reason } from '../domain/reason.ts';
import type { SlotVerdict } from '../domain/slot.ts';
import type { TableSync } from '../domain/table-sync.ts';
import { furthestInKey } from './member-position.ts';
import { currentStatus } from './members.ts';
import { slotFix } from './outlook-fixes.ts';
import { columnOf, lastSlotsOf } from './slot-table.ts';
import { muchBytes } from './standby-position.ts';
import { hasTableSync, runningTableSyncs } from './table-syncs.ts';

/**
 * What a failover means for a slot's consumer. It goes on, with its last changes twice at most; it gets much of the past again;
 * it may miss changes; or its slot is gone.
 */
export type SlotOutcome = 'goes_on' | 'repeats' | 'gap' | 'lost';

export interface SlotOutlook {
  readonly slot: string;
  readonly outcome: SlotOutcome;
  /** The standby for which this holds. */
  readonly on: string;
  /** Null = it goes on. */
  readonly reason: Reason | null;
  /** What an operator can do about it; null = nothing known helps but time. */
  readonly fix: Advice | null;
  /** The slot usually ends within seconds, so its outcome does not affect the health yet. */
  readonly isBrief?: true;
}

/** Whether the consumer would only wait for a standby list. Its outcome is `gap`, the nearest of the published ones. */
export function onlyStalls({ reason }: Pick<SlotOutlook, 'reason'>): boolean {
  const code = reason === null ? null : codeOf(reason);
  return code === 'gate_blocks' || code === 'gate_awaits_primary';
}

const fates = {
  goes_on: 'would survive',
  repeats: 'would resend many changes',
  gap: 'might miss changes',
  lost: 'would be lost',
} as const;

/** What would happen to the slot, as the predicate of a sentence. */
export function fateOf(found: SlotOutlook): string {
  return onlyStalls(found) ? 'would deliver nothing' : fates[found.outcome];
}

/** Whether the consumer of the slot misses nothing. */
export function isHarmless({ outcome }: SlotOutlook): boolean {
  return outcome === 'goes_on' || outcome === 'repeats';
}

/** What would happen to each consumer's slot if this member were promoted. */
export function slotsOn(keys: ClusterKeys, name: string): readonly SlotOutlook[] {
  const member = keys.members.get(name)?.value ?? null;
  if (member?.state !== 'running') return [];
  const last = lastSlotsOf(keys, member);
  const status = last === null ? currentStatus(keys) : (keys.status?.value ?? null);
  const { verdictOn } = columnOf(keys, name);
  const primary = keys.members.get(leaderName(keys) ?? '')?.value ?? null;
  const unprotected = [...(status?.extras?.unprotected.keys() ?? [])].map((slot) =>
    outlookFor(slot, name, primary?.slots.get(slot) ?? null, null),
  );
  const repeats = repeatsOn(status, member, (slot) => verdictOn(slot, 'logical'));
  // A slot that PostgreSQL has invalidated is already lost.
  const followed = [...(status?.extras?.logical ?? [])]
    .filter(([, { invalidation }]) => invalidation === null)
    .map(([slot]) => outlookFor(slot, name, verdictOn(slot, 'logical'), repeats.get(slot) ?? null));
  const tableSyncs = runningTableSyncs(status).map(([slot, sync]) => tableSyncOutlook(slot, name, sync, member));
  const problems = member.extras?.problems ?? [];
  return [...unprotected, ...followed, ...tableSyncs]
    .map((found) => (isHarmless(found) ? found : { ...found, fix: slotFix(keys, found, problems) }))
    .sort((a, b) => (a.slot < b.slot ? -1 : 1));
}

function tableSyncOutlook(slot: string, on: string, { stage }: TableSync, member: Member): SlotOutlook {
  const known = { slot, on, fix: null };
  if (stage === 'copying') return { ...known, outcome: 'repeats', reason: { code: 'table_sync', isCopying: true } };
  if (hasTableSync(member, slot)) return { ...known, outcome: 'goes_on', reason: null };
  const lost: SlotOutlook = { ...known, outcome: 'lost', reason: { code: 'table_sync', isCopying: false } };
  return stage === 'overdue' ? lost : { ...lost, isBrief: true };
}

/** For each slot whose consumer would get many changes again after the catch-up: how much WAL those span. */
function repeatsOn(
  status: Status | null,
  member: Member,
  verdictOn: (slot: string) => SlotVerdict | null,
): ReadonlyMap<string, bigint> {
  const repeats = new Map<string, bigint>();
  const advances: { readonly slot: string; readonly bytes: bigint }[] = [];
  for (const [slot, report] of status?.extras?.logical ?? []) {
    const found = verdictOn(slot);
    const confirmed = status?.slots.get(slot);
    if (found?.position == null || confirmed === undefined) continue;
    // The member's key is older than `status`, so the copy is compared only with WAL that the standby had at that time.
    const behind = minLsn(confirmed, furthestInKey(member)) - found.position;
    if (behind > muchBytes) repeats.set(slot, behind);
    const isAdvancedAtPromotion = found.method !== 'native' && found.position < confirmed;
    if (!isAdvancedAtPromotion) continue;
    const restartLsn = minLsn(found.position, report.restartLsn ?? found.position);
    advances.push({ slot, bytes: advanceBytes(restartLsn, confirmed) });
  }
  for (const { slot } of withinCatchUp(advances)) repeats.delete(slot);
  return repeats;
}

/** `repeated`: the WAL whose changes the consumer would get again; null = little or none. */
function outlookFor(slot: string, on: string, found: SlotVerdict | null, repeated: bigint | null): SlotOutlook {
  const as = (outcome: SlotOutcome, reason: Reason | null): SlotOutlook => ({ slot, outcome, on, reason, fix: null });
  if (found === null) return as('lost', { code: 'not_here', cause: null });
  const { verdict, position } = found;
  switch (verdict.kind) {
    case 'ready':
      return repeated === null ? as('goes_on', null) : as('repeats', { code: 'far_behind', bytes: repeated });
    case 'ahead':
      return as('gap', verdict.reason);
    case 'not_ready': {
      const hasNoUsableCopy = position === null || codeOf(verdict.reason) === 'past_wal_limit';
      return as(hasNoUsableCopy ? 'lost' : 'gap', verdict.reason);
    }
    case 'lost':
    case 'orphan':
    case 'unprotected':
      return as('lost', verdict.reason);
  }
}
