import { sizeText } from '../../base/size.ts';
import type { Retention } from '../../domain/consumer.ts';
import { type Advice, hint } from '../../domain/hints/hint.ts';
import { step } from '../../domain/hints/steps.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { positionOf, type ServerLook } from '../../domain/server.ts';
import { slotNameFromMemberName } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { followedSlots, localLogical, physicalSlots } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { leastWalBytes, muchWalBytes } from '../view/retention-alarms.ts';
import { followedTableSyncs } from '../view/table-syncs.ts';
import { leftBehindProblems } from './left-behind.ts';

/** Slots that retain much WAL, or WAL that nobody needs. */
export function retainedWalProblems(view: View, look: ServerLook): readonly Problem[] {
  return [...logicalProblems(view, look), ...physicalProblems(view, look), ...leftBehindProblems(view, look)];
}

function logicalProblems(view: View, look: ServerLook): readonly Problem[] {
  return [...(view.memory.consumerWatch?.alarms ?? [])].flatMap(([name, alarm]): readonly Problem[] => {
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
  const database = localLogical(look, name)?.database;
  if (database !== undefined && view.memory.consumerWatch?.reports.get(name)?.isConnected === true)
    return fixes.connected(site, database);
  const drop = step.dropOnPrimary(name);
  // Without its declaration, the agent drops only a slot that it created.
  return fixes.disconnected(
    site,
    view.config?.slots.has(name) === true ? hint`remove its declaration and ${drop}` : drop,
  );
}

/** Unused physical slots. `member_slots_ttl` does not limit the slot of a member whose agent runs. */
function physicalProblems(view: View, look: ServerLook): readonly Problem[] {
  const end = positionOf(look) ?? 0n;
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
