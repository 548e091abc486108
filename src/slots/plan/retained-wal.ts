import { sizeText } from '../../base/size.ts';
import type { Retention } from '../../domain/consumer.ts';
import { type Advice, hint } from '../../domain/hints/hint.ts';
import { step } from '../../domain/hints/steps.ts';
import { formatLsn } from '../../domain/lsn.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { findWhyConsumerStands } from '../../domain/runbook/slot-problems.ts';
import { positionOf, type ServerLook } from '../../domain/server.ts';
import { slotNameFromMemberName } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { followedSlots, localLogical, logicalSlots, physicalSlots } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { leastWalBytes, muchWalBytes } from '../view/retention-alarms.ts';
import { followedTableSyncs } from '../view/table-syncs.ts';
import { leftBehindProblems } from './left-behind.ts';
import { fixBesideConsumer } from './retention-causes.ts';

/** Slots that retain much WAL, or WAL that nobody needs. */
export function retainedWalProblems(view: View, look: ServerLook): readonly Problem[] {
  return [
    ...limitProblems(view, look),
    ...logicalProblems(view, look),
    ...physicalProblems(view, look),
    ...leftBehindProblems(view, look),
  ];
}

/** Slots whose WAL the next checkpoint may remove. After that their consumers get nothing any more. */
function limitProblems(view: View, look: ServerLook): readonly Problem[] {
  return logicalSlots(look)
    .filter((slot) => slot.walStatus === 'unreserved' && !slot.temporary)
    .map((slot) => ({
      code: 'wal_retention',
      subject: slot.name,
      severity: 'error',
      what: `the slot ${slot.name} holds more WAL than max_slot_wal_keep_size allows, from ${slot.restartLsn === null ? '?' : formatLsn(slot.restartLsn)} on; the next checkpoint may invalidate it`,
      fix: hints.wal_retention(siteOf(view), fixBesideConsumer(view, look, slot) ?? findWhyConsumerStands),
    }));
}

/** The slot that retains most comes first. */
function logicalProblems(view: View, look: ServerLook): readonly Problem[] {
  const alarms = [...(view.memory.consumerWatch?.alarms ?? [])].sort(([, a], [, b]) => b.bytes - a.bytes);
  return alarms.flatMap(([name, alarm]): readonly Problem[] => {
    const { severity, bytes, isRecurring } = alarm;
    if (severity === null) return [];
    const what = `the slot ${name} retains ${sizeText(bytes)} of WAL${isRecurring ? ', and keeps falling behind' : ''}${outlookOf(alarm)}`;
    return [{ code: 'slot_retains_wal', subject: name, severity, what, fix: logicalFix(view, look, name) }];
  });
}

function outlookOf({ room, secondsLeft }: Retention): string {
  if (room === null) return '';
  const left = sizeText(room.bytes);
  const when = secondsLeft === null ? null : `in about ${timeText(secondsLeft)}`;
  if (room.of === 'disk') return `; ${left} of disk space is free${when === null ? '' : `, and runs out ${when}`}`;
  if (room.bytes === 0) return '; the next checkpoint invalidates it';
  return `; max_slot_wal_keep_size invalidates it after ${left} more${when === null ? '' : `, ${when}`}`;
}

function timeText(seconds: number): string {
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.round(seconds / 3_600)} h` : `${Math.round(seconds / 86_400)} days`;
}

function logicalFix(view: View, look: ServerLook, name: string): Advice {
  const [fixes, site] = [hints.slot_retains_wal, siteOf(view)];
  if (look.role === 'standby') {
    const isOurs =
      isTemplateName(name) ||
      followedSlots(view)
        ?.concat(followedTableSyncs(view))
        .some((slot) => slot.name === name) !== false;
    return isOurs ? fixes.copy : fixes.other(site, name);
  }
  const slot = localLogical(look, name);
  const otherFix = slot == null ? null : fixBesideConsumer(view, look, slot);
  if (otherFix !== null) return otherFix;
  if (slot != null && view.memory.consumerWatch?.reports.get(name)?.isConnected === true)
    return fixes.connected(site, slot.database);
  const drop = step.dropOnPrimary(name);
  // Without its declaration, the agent drops only a slot that it created.
  return fixes.disconnected(
    site,
    view.config?.slots.has(name) === true ? hint`remove its declaration and ${drop}` : drop,
  );
}

/** Unused physical slots. `member_slots_ttl` does not limit the slot of a member whose agent runs. */
function physicalProblems(view: View, look: ServerLook): readonly Problem[] {
  const end = positionOf(look);
  if (end === null) return [];
  // Both are more than a failover skips.
  const tooMuch = Math.min(muchWalBytes, Number(look.walFreeBytes ?? Infinity) * 2);
  return physicalSlots(look).flatMap(({ name, active, restartLsn, invalidation }): readonly Problem[] => {
    const bytes = Number(end - (restartLsn ?? end));
    if (active || invalidation !== undefined || bytes < leastWalBytes) return [];
    const [broken] =
      [...(view.consul.keys?.members ?? [])].find(
        ([member, { value }]) =>
          slotNameFromMemberName(member) === name && value?.extras?.problems.includes('no_stream') === true,
      ) ?? [];
    if (broken === undefined && bytes < tooMuch) return [];
    const what = `the unused physical slot ${name} holds ${sizeText(bytes)} of WAL`;
    const fix =
      broken === undefined
        ? hints.idle_slot_wal.away(siteOf(view), name)
        : hints.idle_slot_wal.broken(siteOf(view), broken);
    return [{ code: 'idle_slot_wal', subject: name, severity: 'warning', what, fix }];
  });
}
