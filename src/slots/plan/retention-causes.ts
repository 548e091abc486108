// Why a logical slot on the primary retains WAL, if that is not its consumer's doing. A slot keeps the WAL from the start of the
// oldest transaction that it has not seen end, however much its consumer confirms. And the gate withholds changes from a
// consumer, which then has nothing to confirm.

import { isMostlyConfirmed } from '../../domain/consumer.ts';
import type { Advice } from '../../domain/hints/hint.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { type OpenTransaction, positionOf, type ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { transactionInWords } from './slot-waits.ts';
import { gateProblems } from './standby-gate-problems.ts';
import { enforcerOf } from './standby-gate.ts';

/** A restart position trails by this much anyway, so a younger transaction explains nothing. */
const leastAgeMs = 30_000;

/** The advice for a cause other than the consumer; null = none is visible. */
export function fixBesideConsumer(view: View, look: ServerLook, slot: LogicalSlot): Advice | null {
  if (look.role !== 'primary') return null;
  const fixes = hints.slot_retains_wal;
  const site = siteOf(view);
  const report = view.memory.consumerWatch?.reports.get(slot.name);
  const isConnected = report?.isConnected === true;
  const positions = { restart: slot.restartLsn, confirmed: slot.confirmedFlushLsn, end: positionOf(look) };
  if (!isMostlyConfirmed(positions)) return isConnected && isStalledByGate(view, look, slot) ? fixes.gate : null;

  const awayMs = report === undefined || isConnected || !report.isSinceExact ? 0 : view.nowWallMs - report.sinceWallMs;
  const holder = transactionOpenFor(look, Math.max(leastAgeMs, awayMs));
  if (holder === null) return isConnected ? fixes.confirmed(site, slot.database) : null;
  const { who, end } = transactionInWords(site, holder);
  return fixes.transaction(site, `the transaction ${who}`, end);
}

function transactionOpenFor({ oldestTransaction: oldest }: ServerLook, ms: number): OpenTransaction | null {
  return oldest !== null && oldest.ageMs >= ms ? oldest : null;
}

function isStalledByGate(view: View, look: ServerLook, { failover }: LogicalSlot): boolean {
  const isGated = failover || enforcerOf(look) === 'pg_failover_slots';
  return isGated && gateProblems(view).some(({ code }) => code === 'gate_waits');
}
