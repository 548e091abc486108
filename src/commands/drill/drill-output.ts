import { listed } from '../../base/listed.ts';
import { printable } from '../../base/printable.ts';
import { sizeText } from '../../base/size.ts';
import { type DrillOutcome, type DrillResult, isFailed, type SlotDrill } from '../../domain/drill.ts';
import { formatLsn } from '../../domain/lsn.ts';
import { duration } from '../../report/words/said.ts';
import { toJson } from '../terminal/json.ts';
import { type Colour, type Fitting, paint } from '../terminal/table.ts';
import type { DrillLimit } from './postgres/limit.ts';

const shown: Readonly<Record<DrillOutcome, readonly [string, Colour]>> = {
  identical: ['identical', 'green'],
  different: ['different', 'red'],
  not_usable: ['not usable', 'red'],
  not_checked: ['not checked', 'yellow'],
};

/** The throw-away server has its own configuration and disk. */
const notTested = "Not tested: consumers' logins, free disk space, recovery commands and targets, preloaded libraries.";

/** The outcome of the whole drill. */
export function verdictOf(result: DrillResult | DrillLimit): 'passed' | 'failed' | 'not_checked' {
  if (result instanceof Error) return 'not_checked';
  if (result.slots.some(isFailed)) return 'failed';
  return result.slots.every(({ outcome }) => outcome === 'identical') ? 'passed' : 'not_checked';
}

export function drillLines(member: string, result: DrillResult | DrillLimit, fitting: Fitting): readonly string[] {
  if (result instanceof Error)
    return [`Nothing was checked on ${member}: ${result.message}`, `  Hint: ${result.remedy}`].map(printable);
  const untested = result.slots.some(({ outcome }) => outcome === 'identical') ? [notTested] : [];
  return [...result.slots.flatMap((slot) => slotLines(slot, fitting)), '', summaryOf(member, result), ...untested];
}

function slotLines(drill: SlotDrill, fitting: Fitting): readonly string[] {
  const { slot, outcome, transactions, range, skippedBytes, plugin, reason, remedy } = drill;
  const compared =
    transactions === 0
      ? 'no transaction to compare, but it decodes, and delivers a test transaction after the promotion'
      : `${transactions} ${transactions === 1 ? 'transaction' : 'transactions'}`;
  const details = [
    ...(range === null ? [] : [`Range: ${formatLsn(range.from)} to ${formatLsn(range.to)}, with ${plugin ?? ''}`]),
    ...(skippedBytes === 0 ? [] : [`Not decoded: the next ${sizeText(skippedBytes)} of WAL; see --max-wal`]),
    ...(remedy === null ? [] : [`Hint: ${remedy}`]),
  ];
  return [
    `${slot}: ${paint(...shown[outcome], fitting)} (${printable(reason ?? compared)})`,
    ...details.map((line) => `  ${printable(line)}`),
  ];
}

function summaryOf(member: string, { slots, durationMs, diskBytes }: DrillResult): string {
  const names = (some: readonly SlotDrill[]): string =>
    listed(
      some.map(({ slot }) => slot),
      'and',
      5,
    );
  const [failed, unchecked] = [slots.filter(isFailed), slots.filter(({ outcome }) => outcome === 'not_checked')];
  const sentences = [
    ...(failed.length === 0 ? [] : [`Failed: ${names(failed)} did not survive a rehearsed promotion of ${member}.`]),
    ...(unchecked.length === 0 ? [] : [`Not checked on ${member}: ${names(unchecked)}.`]),
  ];
  const part = slots.some(({ skippedBytes }) => skippedBytes > 0) ? ', as far as --max-wal allowed' : '';
  if (sentences.length === 0)
    sentences.push(`Passed: ${names(slots)} decoded on a promoted copy of ${member} as on the primary${part}.`);
  const disk = diskBytes === 0 ? '' : ` and ${sizeText(diskBytes)} of disk`;
  return printable(`${sentences.join(' ')} The drill took ${duration(durationMs)}${disk}.`);
}

export function drillJson(member: string, result: DrillResult | DrillLimit): string {
  const whole = { member, outcome: verdictOf(result) };
  if (result instanceof Error) return toJson({ ...whole, reason: result.message, remedy: result.remedy, slots: [] });
  return toJson({
    ...whole,
    started_at: new Date(result.startedAtWallMs).toISOString(),
    duration_seconds: result.durationMs / 1_000,
    disk_bytes: result.diskBytes,
    slots: result.slots.map(({ slot, outcome, transactions, range, skippedBytes, plugin, reason, remedy }) => ({
      slot,
      outcome,
      transactions,
      range,
      skipped_bytes: skippedBytes,
      plugin,
      reason,
      remedy,
    })),
  });
}
