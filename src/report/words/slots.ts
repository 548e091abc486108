import type { SaidVerdict } from '../../domain/check.ts';
import { wordsOf } from '../../domain/hints/hint.ts';
import { step } from '../../domain/hints/steps.ts';
import type { ReasonCode } from '../../domain/reason.ts';
import { formatLsn } from '../../domain/lsn.ts';
import type { FormerSite } from '../../domain/remote-slots.ts';
import { type Gap, tableSyncSlotPattern, type Undone } from '../../domain/slot.ts';
import type { EventOf } from '../event/event.ts';
import { slotLoudnessOf, settledMs } from '../event/loudness.ts';
import { duration, listed, theSlots } from './said.ts';
import { debug, info, warn, type Words } from './words.ts';

export function verdictWords(event: EventOf<'slot_verdict_changed'>, member: string): Words {
  const { type, slot, to, ageMs, isFirst } = event;
  const what = `${type === 'physical' ? 'Physical slot' : 'Slot'} ${slot}`;
  if (to === null) return debug(`${what} is no longer on ${member}, or its state is unknown`);
  const why = reasonOf(to);
  switch (to.kind) {
    case 'ready': {
      const text = `${what} is ready on ${member}${ageMs < 1_000 ? '' : `, after ${duration(ageMs)}`}`;
      // Physical slots, through which members stream, come and go with the members.
      const isNews = (isFirst && type === 'logical') || ageMs >= settledMs;
      return isNews ? info(text) : debug(text);
    }
    case 'not_ready':
      return { level: slotLoudnessOf(ageMs), text: `${what} is not ready on ${member}${lasting(ageMs)}: ${why}` };
    case 'ahead':
      return {
        level: slotLoudnessOf(ageMs),
        text: `${what} is ahead of the primary on ${member}${lasting(ageMs)}: ${why}`,
      };
    case 'orphan':
      return { level: slotLoudnessOf(ageMs), text: `${what} is orphaned on ${member}${lasting(ageMs)}: ${why}` };
    // Both are reported separately: as a problem, and with the range of lost changes.
    case 'unprotected':
      return debug(`${what} is not protected: ${why}`);
    case 'lost':
      return debug(`${what} is lost on ${member}: ${why}`);
  }
}

function lasting(ageMs: number): string {
  return ageMs < settledMs ? '' : `, for ${duration(ageMs)} now`;
}

/** Some reasons are worded for a table, and need a subject in a sentence. */
const withoutSubject: ReadonlySet<string | undefined> = new Set<ReasonCode>([
  'not_created',
  'not_created_by_leader',
  'not_here',
]);

function reasonOf({ code, reason = '' }: SaidVerdict): string {
  return withoutSubject.has(code) ? `it is ${reason}` : reason;
}

export function lossText({ slot, from, to, why, isGuess, isUnproved }: Gap): string {
  if (tableSyncSlotPattern.test(slot))
    return `The table synchronization slot ${slot} may no longer serve its subscription: ${why}`;
  const range = `from ${formatLsn(from)} ${to === null ? 'on' : `to ${formatLsn(to)}`}`;
  if (isGuess === true)
    return `A consumer of the slot ${slot} may have missed changes ${range}: ${why}. Hint: nothing is missing if it started afresh, or read that range from another slot; otherwise backfill the range`;
  if (isUnproved === true)
    return `The consumer of the slot ${slot} may have missed changes ${range}: ${why}. Hint: compare its data with the cluster, or take a new snapshot of its tables`;
  const first = to === null ? `if the slot is lost, first ${wordsOf(step.recreateSlot(slot))}; then ` : '';
  return `The consumer of the slot ${slot} has lost changes ${range}: ${why}. Hint: ${first}take a new snapshot of its tables, or backfill that range`;
}

export function undoneText({ slot, from, to }: Undone): string {
  return (
    `The consumer of the slot ${slot} holds changes that the new primary lacks, from ${formatLsn(from)} to ${formatLsn(to)}: ` +
    "the former primary had not replicated them. Hint: compare the consumer's data with the cluster; to prevent this, make consumers wait for standbys with failover_slots.standby_slot_names"
  );
}

export function formerSiteText({ reached, end, heardAt }: FormerSite): string {
  const here = reached === null ? 'an unknown position' : formatLsn(reached);
  return (
    `The other site was last seen at ${heardAt}, when its WAL ended at ${formatLsn(end)}. This cluster has its WAL up to ${here}; ` +
    'anything written there after that is lost, even if consumers have read it'
  );
}

export function copiedWords({ slots, skipped, downMs }: EventOf<'slots_copied'>): Words {
  const copied =
    slots.length === 0
      ? 'No slot could be copied'
      : `Copied ${theSlots(slots.map(({ name }) => name))} from the primary`;
  const down = downMs === 0 ? '' : `; PostgreSQL was down for ${duration(downMs)}`;
  const left = skipped.map(({ name, why }) => `; ${name} could not be copied: ${why}`).join('');
  return info(`${copied}${down}${left}`);
}

export function promotedWords({ slots, unready }: EventOf<'promoted'>, member: string): Words {
  if (slots === 0) return debug(`${member} was promoted, without logical slots`);
  const all = slots === 1 ? 'The logical slot was' : `All ${slots} logical slots were`;
  if (unready.length === 0) return info(`${all} ready when ${member} was promoted; consumers can resume`);
  const which = unready.map(({ slot, verdict }) => `${slot} (${verdict.reason ?? verdict.kind})`);
  const some =
    slots === unready.length
      ? all
      : `${unready.length} of ${slots} logical slots ${unready.length === 1 ? 'was' : 'were'}`;
  const text = `${some} not ready when ${member} was promoted, and consumers may miss changes: ${listed(which)}`;
  // A slot that did not exist at all is lost, which is reported as an error with the range.
  return unready.every(({ position }) => position === null) ? info(text) : warn(text);
}

export function gateWords({ from, to, leftOut }: EventOf<'gate_changed'>): Words {
  // The configuration was changed, or the server is no primary any more; both are reported separately.
  if (to === null) return debug('Consumers no longer wait for standbys');
  const why = [...leftOut].map(([slot, reason]) => `; ${slot} is left out: ${reason}`).join('');
  const until =
    to.length === 0
      ? 'immediately, without waiting for a standby'
      : `once ${listed(to)} ${to.length === 1 ? 'has' : 'have'} them`;
  const text = `Consumers receive changes ${until}${why}`;
  const isTakenOut = (from ?? []).some((slot) => !to.includes(slot));
  return isTakenOut ? warn(text) : info(text);
}

export function copyBeginsWords({ slots }: EventOf<'slots_copy_begun'>, member: string): Words {
  return info(
    `Copying ${theSlots(slots)} from the primary to ${member}; if the files can be fetched, PostgreSQL is restarted, which interrupts connections for a few seconds`,
  );
}
