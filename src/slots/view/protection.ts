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
  if (protection.kind === 'unprotected' && known?.doubtedAtMs === undefined) return protection.why;
  const from = known?.protectedFrom ?? null;
  if (from === null) return { code: 'protection_not_confirmed' };
  if (!xidPrecedes(slot.catalogXmin, from) || survived(view.memory, look, slot.name)) return null;
  return { code: 'catalog_rows_older', catalogXmin: slot.catalogXmin, from };
}

/**
 * From 16 on, PostgreSQL invalidates a slot when it replays the removal of rows that the slot needs (FACTS 2). So a slot that is
 * still valid after the replay has reached the protection's start has lost no row.
 */
function survived(memory: Memory, look: ServerLook, slot: string): boolean {
  const since = memory.slots.get(slot)?.protectedSinceLsn ?? null;
  return majorOf(look.versionNum) >= marksConflictsSince && since !== null && hasReplayedTo(look, since);
}
