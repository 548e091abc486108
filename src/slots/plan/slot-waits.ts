import { inProse } from '../../base/command.ts';
import { sqlLiteral } from '../../base/quote.ts';
import type { Advice } from '../../domain/hints/hint.ts';
import type { Site } from '../../domain/hints/site.ts';
import { slotLane } from '../../domain/lane.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { OpenTransaction, ServerLook } from '../../domain/server.ts';
import { configOf, logicalSlots, membersWaiting } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';

/** Most transactions end within this time, and so does the creation of a slot. */
const usualMs = 10_000;

/**
 * On a primary: the transaction that delays the creation of logical slots, here or on standbys. PostgreSQL waits for all running
 * transactions without reporting it.
 */
export function waitProblems(view: View, look: ServerLook): readonly Problem[] {
  const { oldestTransaction: oldest } = look;
  if (look.role !== 'primary' || oldest === null) return [];
  const isLong = (sinceMs: number): boolean => view.nowMs - sinceMs >= usualMs;
  const here = logicalSlots(look)
    .filter(({ name, confirmedFlushLsn }) => confirmedFlushLsn === null && configOf(view)?.slots.has(name) === true)
    .filter(({ name }) => isLong(view.running.get(slotLane(name))?.sinceMs ?? -Infinity))
    .map(({ name }) => `the slot ${name}`);
  const elsewhere = isLong(view.memory.awaitingSnapshot.sinceMs) ? membersWaiting(view) : [];
  const waiting = [...here, ...elsewhere.map((member) => `slots on ${member}`)];
  if (waiting.length === 0) return [];
  const { who, end } = transactionInWords(siteOf(view), oldest);
  return [
    {
      code: 'slot_waits_for_transaction',
      severity: 'warning',
      what: `${waiting.join(', ')} cannot be created until the running transactions end; the oldest, ${who}, has been open for ${Math.round(oldest.ageMs / 1_000)} s`,
      fix: end,
    },
  ];
}

/** `who` follows the word "transaction". `end`: how to end it. */
export function transactionInWords(
  site: Site,
  transaction: OpenTransaction,
): { readonly who: string; readonly end: Advice } {
  const { database } = transaction;
  if ('pid' in transaction) {
    const { pid, xid } = transaction;
    return {
      who: `of pid ${pid} in database ${inProse(database)}`,
      end: hints.slot_waits_for_transaction.open(site, pid, xid),
    };
  }
  const { gid } = transaction;
  return {
    who: `prepared as ${sqlLiteral(gid)} in database ${inProse(database)}`,
    end: hints.slot_waits_for_transaction.prepared(site, gid, database),
  };
}
