import { hasPatroni } from '../../domain/cluster.ts';
import { coversLogical, type SlotMatcher } from '../../domain/config.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { majorOf } from '../../domain/version.ts';
import { templatesSince } from '../../slots/view/method.ts';
import { configOf, freshLook, isIgnored, isTransient, logicalSlots } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';

/** Problems that a Patroni in this cluster causes for copies of logical slots. */
export function patroniProblems(view: View): readonly Problem[] {
  const config = configOf(view);
  if (config === null) return [];
  const { patroni, failoverSlots } = config;
  const look = freshLook(view.local);
  if (look === null) return [];
  if (patroni === null) return leftByPatroni(view, look);
  // Below 16 a copy needs a restart, also with Patroni. So Patroni copies the slots unless somebody has allowed slotkeeper to.
  const needsNoRestart = majorOf(look.versionNum) >= templatesSince;
  const problems: Problem[] = [];
  if (patroni.dropsCopies && (needsNoRestart || failoverSlots.restart === 'allow')) {
    problems.push({
      code: 'patroni_drops_slots',
      severity: 'error',
      what: 'Patroni drops the copies of logical slots on standbys, because ignore_slots does not cover them',
      fix: hints.patroni_drops_slots,
    });
  }
  if (patroni.copies.length > 0 && needsNoRestart) {
    problems.push({
      code: 'patroni_copies_slots',
      severity: 'warning',
      what: `Patroni copies slots to standbys itself, and restarts the standbys to do so: ${patroni.copies.join(', ')}`,
      fix: hints.patroni_copies_slots,
    });
  }
  return problems;
}

/**
 * `ignore_slots` told a former Patroni to leave all logical slots to slotkeeper. Without a Patroni, slotkeeper obeys this setting
 * itself.
 */
function leftByPatroni(view: View, look: ServerLook): readonly Problem[] {
  const config = configOf(view);
  if (config === null) return [];
  const { keys } = view.consul;
  // Below 16 only declared slots are followed, which are never ignored.
  if (look.role !== 'primary' || majorOf(look.versionNum) < templatesSince || keys === null || hasPatroni(keys))
    return [];
  if (!config.ignoreSlots.some(coversLogical)) return [];
  const names = logicalSlots(look).filter((slot) => !isTransient(slot) && isIgnored(config, slot));
  if (names.length === 0) return [];
  return [
    {
      code: 'slots_ignored',
      severity: 'warning',
      what: `ignore_slots covers all logical slots, so these are not copied to standbys: ${names.map(({ name }) => name).join(', ')}`,
      fix: hints.slots_ignored(siteOf(view), stopIgnoring(config.ignoreSlots)),
    },
  ];
}

/** Removes only the entries that cover all logical slots. An empty entry covers the physical slots too, which stay ignored. */
function stopIgnoring(matchers: readonly SlotMatcher[]): readonly string[] {
  const types = new Set(matchers.filter(coversLogical).map(({ type }) => type));
  return [
    ...(types.has('logical') ? ['ignore_slots-={type: logical}'] : []),
    ...(types.has(undefined) ? ['ignore_slots-={}', 'ignore_slots+={type: physical}'] : []),
  ];
}
