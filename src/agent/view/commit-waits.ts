import { parseCommitRule, requiredCount } from '../../domain/commit-rule.ts';
import type { ServerLook } from '../../domain/server.ts';
import { confirmsCommits } from '../../domain/service.ts';
import { findSlot } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

interface Confirmations {
  /** By the `synchronous_standby_names` in effect; 0 = commits wait for nobody, or the agent's role may not see who confirms. */
  readonly required: number;
  readonly confirming: number;
  /** Those of them that are standbys. */
  readonly standbys: number;
}

/** Longer than the leader needs to replace a synchronous standby that has gone. */
const waitedMs = 8_000;

/** Who confirms this server's commits, by `pg_stat_replication`. */
export function confirmationsOf(look: ServerLook): Confirmations {
  const { synchronousStandbyNames: setting } = look.settings;
  if (look.role !== 'primary' || setting.trim() === '' || !look.privileges.monitor)
    return { required: 0, confirming: 0, standbys: 0 };
  const confirming = look.replication.filter(({ syncState }) => confirmsCommits(syncState));
  // `*` also matches a logical consumer, whose confirmation does not survive a failover.
  const isAny = parseCommitRule(setting).names.length === 0;
  const standbys = confirming.filter(({ slotName }) => !isAny || findSlot(look, slotName ?? '')?.type !== 'logical');
  return { required: requiredCount(setting), confirming: confirming.length, standbys: standbys.length };
}

/**
 * `Memory.commitsWaitSinceMs` after this look. PostgreSQL does not show how long a commit has waited, and one statement can make
 * thousands. So a wait continues only if the previous look has shown the same commit.
 */
export function commitWaitAfter({ local, memory, nowMs }: View, look: ServerLook): number | null {
  const { required, confirming } = confirmationsOf(look);
  const waiting = look.waitingCommits ?? [];
  const before = new Set(local.look?.waitingCommits);
  if (confirming < required || waiting.some((commit) => before.has(commit))) return memory.commitsWaitSinceMs ?? nowMs;
  return waiting.length > 0 ? nowMs : null;
}

/** Whether every look for some seconds has shown that commits wait, or would. */
export function haveCommitsWaited({ memory, nowMs }: View): boolean {
  return nowMs - (memory.commitsWaitSinceMs ?? nowMs) >= waitedMs;
}
