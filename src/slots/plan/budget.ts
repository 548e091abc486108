import type { Lsn } from '../../domain/lsn.ts';
import type { Problem } from '../../domain/problem.ts';
import type { Reason } from '../../domain/reason.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { positionOf, type ServerLook } from '../../domain/server.ts';

/** Whether `max_replication_slots` leaves room for `more` slots. A standby with too many slots does not start (FACTS 2). */
export function hasRoom(look: ServerLook, more: number): boolean {
  return look.slots.length + more <= look.settings.maxReplicationSlots;
}

export function roomProblem(look: ServerLook): Problem {
  return {
    code: 'max_replication_slots',
    severity: 'error',
    what: `no further slot can be created: max_replication_slots is ${look.settings.maxReplicationSlots}, and ${look.slots.length} slots exist`,
    fix: hints.max_replication_slots,
  };
}

/** The same as the reason for a hold. */
export function roomReason(look: ServerLook): Reason {
  const { code, what } = roomProblem(look);
  return { code: 'problem', problem: code, what };
}

/** Why a slot that starts at `restartLsn` would soon be invalidated here; null = it would not. */
export function retentionObstacle(look: ServerLook, restartLsn: Lsn): Reason | null {
  const { maxSlotWalKeepBytes } = look.settings;
  const end = positionOf(look);
  if (end === null) return null;
  const held = end - restartLsn;
  const reserved = look.settings.walReserve?.bytes ?? 0n;
  if (maxSlotWalKeepBytes === null || held <= maxSlotWalKeepBytes + reserved) return null;
  return { code: 'too_much_wal', start: restartLsn, held, allowed: maxSlotWalKeepBytes };
}
