import { heartbeat } from '../../domain/heartbeat.ts';
import type { Problem } from '../../domain/problem.ts';
import type { ServerLook } from '../../domain/server.ts';
import { majorOf } from '../../domain/version.ts';
import { configOf, findSlot, type FollowedSlot } from '../../view/select.ts';
import { excludedBecause } from '../../view/slots/exclusion.ts';
import { mayRestartFor, methodOf, templatesSince, whyNoRestart } from '../../view/slots/method.ts';
import { isStalled } from '../../view/slots/stalled.ts';
import { templateFor } from '../../view/slots/templates.ts';
import type { View } from '../../view/view.ts';
import { needsNewFeedback } from './feedback.ts';
import { stuckNativeSlots } from './native-copies.ts';
import { needsReplacement } from './standby-slots.ts';

/** What an operator is told about an agent that cannot restart its server. */
export const withoutRestarts = {
  effect: `slots cannot be copied by file, which is the only method before PostgreSQL ${templatesSince}`,
  layout:
    "set postgresql.bin_dir on a host; with containers, run the agent in the server's, which must outlive the postmaster",
} as const;

/** Slots that wait for a restart that is not allowed or not possible, or for their consumers to confirm something newer. */
export function restartProblems(view: View, look: ServerLook, followed: readonly FollowedSlot[]): readonly Problem[] {
  const isAllowed = mayRestartFor(view, look);
  const impossible = whyNoRestart(look);
  if (isAllowed && impossible === null) return [];
  const mayHaveCopies = excludedBecause(view) === null;
  const native = new Set(mayHaveCopies ? stuckNativeSlots(view, look) : []);
  // Patroni copies these itself. With the permission, both programs would restart the standby.
  const byPatroni = new Set(configOf(view)?.patroni?.copies);
  const needsCopy = (slot: FollowedSlot): boolean => {
    // That consumer would move a new copy too.
    if (view.memory.slots.get(slot.name)?.reader != null) return false;
    if (native.has(slot)) return true;
    if (!mayHaveCopies || slot.report.invalidation !== null) return false;
    if (isStalled(view, look, slot)) return true;
    const isHere = findSlot(look, slot.name) !== undefined;
    if (isHere ? !needsReplacement(view, look, slot) : !isAllowed && byPatroni.has(slot.name)) return false;
    const method = methodOf(view, look, slot);
    return method === 'file_copy' || (method === 'template' && templateFor(look, slot).kind === 'newer');
  };
  const uncopied = new Set(followed.filter(needsCopy));
  // Feedback is renewed over SQL, which needs only the permission.
  const forbidden = followed.filter(
    (slot) => (impossible === null && uncopied.has(slot)) || (!isAllowed && needsNewFeedback(view, look, slot)),
  );
  return [
    ...(impossible === null || uncopied.size === 0 ? [] : [impossibleProblem(look, [...uncopied], impossible)]),
    ...(forbidden.length === 0 ? [] : [forbiddenProblem(view, look, forbidden)]),
  ];
}

const advanceConsumers = `advance their consumers with a heartbeat in their database (\`${heartbeat}\`)`;

function forbiddenProblem(view: View, look: ServerLook, slots: readonly FollowedSlot[]): Problem {
  const names = namesOf(slots);
  // Patroni would drop the copy, which would then cost another restart.
  const allow =
    configOf(view)?.patroni?.dropsCopies === true
      ? "run `slotkeeper edit-config --set failover_slots.restart=allow --set 'ignore_slots+={type: logical}'`"
      : 'run `slotkeeper edit-config --set failover_slots.restart=allow`';
  // Before PostgreSQL 16, a missing copy always needs a restart. A consumer's progress helps only a copy that exists.
  const isOnlyWay =
    majorOf(look.versionNum) < templatesSince && slots.every(({ name }) => findSlot(look, name) === undefined);
  return {
    code: 'restart_never',
    subject: names,
    severity: 'warning',
    what: `slots cannot become ready here until ${isOnlyWay ? '' : 'their consumers advance or '}you allow a restart: ${names}`,
    fix: isOnlyWay ? allow : `${advanceConsumers}, or ${allow}`,
  };
}

function impossibleProblem(look: ServerLook, slots: readonly FollowedSlot[], why: string): Problem {
  const names = namesOf(slots);
  const isOnlyMethod = majorOf(look.versionNum) < templatesSince;
  return {
    code: 'restart_impossible',
    subject: names,
    severity: isOnlyMethod ? 'error' : 'warning',
    what: `slots need a file copy here (${names}), but ${why}`,
    fix: isOnlyMethod ? withoutRestarts.layout : `${advanceConsumers}, or ${withoutRestarts.layout}`,
  };
}

function namesOf(slots: readonly FollowedSlot[]): string {
  return slots.map((slot) => slot.name).join(', ');
}
