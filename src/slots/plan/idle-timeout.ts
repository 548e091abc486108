import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { invalidationOf, type Slot } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { freshLook, isTransient, logicalSlots } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { isConsumersOwn } from '../view/cluster-slots.ts';
import { wantedPhysicalSlots } from '../view/physical-slots.ts';

/** The slot is used again after this part of the timeout, so that a busy server or an agent's restart does not make it late. */
const shareOfTimeout = 0.25;
/** About as long as a failover and the consumers' reconnection can take. */
const shortestTimeoutMs = 300_000;

/**
 * PostgreSQL 18 invalidates slots that nobody has used for `idle_replication_slot_timeout`. Slots kept for a failover are unused
 * while their consumers are quiet. An advance to the present position counts as use, so the agent does that. Slots of absent
 * consumers and standbys are left alone: the setting is meant for them.
 */
export function planAgainstIdleTimeout(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  const timeoutMs = look?.settings.idleSlotTimeoutMs ?? null;
  if (look === null || timeoutMs === null || view.ledger === null) return [];
  return look.slots.flatMap((slot): readonly Intent[] => {
    if (slot.active || isTransient(slot) || !isKeptForFailover(view, look, slot)) return [];
    const usedAtMs = view.memory.slots.get(slot.name)?.lastAdvance?.endedAtMs ?? -Infinity;
    if (view.nowMs - usedAtMs < timeoutMs * shareOfTimeout) return [];
    if (slot.type === 'physical')
      return slot.restartLsn === null
        ? []
        : [act({ kind: 'advance_physical_slot', slot: slot.name, target: slot.restartLsn })];
    const { name, database, confirmedFlushLsn: target } = slot;
    return target === null ? [] : [act({ kind: 'advance_logical_slot', slot: name, database, target })];
  });
}

/** After a promotion the agent no longer uses a slot, so the timeout runs until its consumer returns. */
export function idleTimeoutProblems(view: View, look: ServerLook): readonly Problem[] {
  const timeoutMs = look.settings.idleSlotTimeoutMs ?? Infinity;
  if (timeoutMs >= shortestTimeoutMs) return [];
  if (logicalSlots(look).every((slot) => isTransient(slot) || isTemplateName(slot.name))) return [];
  return [
    {
      code: 'short_idle_timeout',
      severity: 'warning',
      what: `idle_replication_slot_timeout is ${timeoutMs / 1_000} s, so a slot may be invalidated here before its consumer returns from a failover`,
      fix: hints.short_idle_timeout(siteOf(view)),
    },
  ];
}

function isKeptForFailover(view: View, look: ServerLook, slot: Slot): boolean {
  if (slot.type === 'logical') {
    const isOurs = look.role === 'standby' && !slot.synced && !isConsumersOwn(view.ledger, look, slot);
    return isOurs && invalidationOf(slot) === null && slot.walOnDisk !== false;
  }
  if (slot.walStatus === 'lost') return false;
  const use = wantedPhysicalSlots(view).get(slot.name);
  return use === 'elsewhere' || (use === 'unknown' && look.role === 'standby');
}
