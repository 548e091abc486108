import type { Reason } from '../../domain/reason.ts';
import { hasReplayedTo, type ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { majorOf, marksConflictsSince } from '../../domain/version.ts';
import { xidPrecedes } from '../../domain/xid.ts';
import type { Memory, View } from '../../turn/view.ts';
import { protectionOf } from './chain.ts';

/**
 * Why catalog rows that the slot needs may be gone, or may be removed before a promotion (FACTS 2, "Readiness"). Null = every
 * link to the primary has protected them since before any could be removed. This also applies to slots that PostgreSQL
 * synchronises. A former primary may rejoin with old ones, whose rows the new primary has removed.
 */
export function unprotectedBecause(view: View, look: ServerLook, slot: LogicalSlot): Reason | null {
  if (slot.catalogXmin === null) return { code: 'no_catalog_xmin' };
  const protection = protectionOf(view, slot.catalogXmin);
  const known = view.memory.slots.get(slot.name);
  // The link may only have followed the copy, which the next poll will show.
  const awaitsPoll = known?.doubtedAtMs !== undefined;
  if (protection.kind === 'unprotected' && !awaitsPoll) return protection.why;
  const from = known?.protectedFrom ?? null;
  if (from === null) return { code: 'protection_not_confirmed' };
  const needsOlderRows = xidPrecedes(slot.catalogXmin, from);
  if (!needsOlderRows || hasSurvivedReplay(view.memory, look, slot.name)) return null;
  return { code: 'catalog_rows_older', catalogXmin: slot.catalogXmin, from };
}

/**
 * From 16 on, PostgreSQL invalidates a slot when it replays the removal of rows that the slot needs (FACTS 2). So a slot that is
 * still valid after the replay has reached the protection's start has lost no row.
 */
function hasSurvivedReplay(memory: Memory, look: ServerLook, slot: string): boolean {
  if (majorOf(look.versionNum) < marksConflictsSince) return false;
  const since = memory.slots.get(slot)?.protectedSinceLsn ?? null;
  return since !== null && hasReplayedTo(look, since);
}
