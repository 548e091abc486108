import { type Advice, joined } from '../../domain/hints/hint.ts';
import { step } from '../../domain/hints/steps.ts';
import type { Problem } from '../../domain/problem.ts';
import { statesText } from '../../domain/reason-words/held.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { majorOf } from '../../domain/version.ts';
import { configOf, findSlot, type FollowedSlot } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { awaitedStandbys } from '../view/awaited-standbys.ts';
import { consumersOwnSlots } from '../view/cluster-slots.ts';
import { waitsForCommits } from '../view/commit-pause.ts';
import { needsReplacement } from '../view/copy-state.ts';
import { excludedBecause } from '../view/exclusion.ts';
import { mayRestartFor, methodOf, templatesSince, whyNoRestart } from '../view/method.ts';
import { isStalled, mayNeedRepair } from '../view/stalled.ts';
import { templateFor } from '../view/templates.ts';
import { needsNewFeedback } from './feedback.ts';
import { stuckNativeSlots } from './native-copies.ts';
import { hasWaitedForReplica } from './other-replica.ts';

/** What an operator is told about an agent that cannot restart its server. */
export const withoutRestarts = {
  effect: `slots cannot be copied by file, which is the only method before PostgreSQL ${templatesSince}`,
  layout: hints.restart_impossible,
} as const;

/** Slots that wait for a restart that is not allowed or not possible, or for their consumers to confirm something newer. */
export function restartProblems(view: View, look: ServerLook, followed: readonly FollowedSlot[]): readonly Problem[] {
  const isAllowed = mayRestartFor(view, look);
  const impossible = whyNoRestart(look);
  const pausesCommits = isAllowed && (waitsForCommits(view, look) || lacksSpare(view)) && !expectsOtherStandby(view);
  if (isAllowed && impossible === null && !pausesCommits) return [];
  const mayHaveCopies = excludedBecause(view) === null;
  const native = new Set(mayHaveCopies ? stuckNativeSlots(view, look) : []);
  // Patroni copies these itself. With the permission, both programs would restart the standby.
  const byPatroni = new Set(configOf(view)?.patroni?.copies);
  // The agent never replaces a slot that a consumer has created here.
  const taken = new Set(consumersOwnSlots(view.ledger, look).map(({ name }) => name));
  const needsCopy = (slot: FollowedSlot): boolean => {
    if (taken.has(slot.name)) return false;
    // That consumer would move a new copy too.
    if (view.memory.slots.get(slot.name)?.reader != null) return false;
    if (native.has(slot)) return true;
    if (!mayHaveCopies || slot.report.invalidation !== null || !mayNeedRepair(view, slot)) return false;
    if (isStalled(view, look, slot)) return true;
    const isHere = findSlot(look, slot.name) !== undefined;
    if (isHere ? !needsReplacement(view, look, slot) : !isAllowed && byPatroni.has(slot.name)) return false;
    const method = methodOf(view, look, slot);
    return method === 'file_copy' || (method === 'template' && templateFor(look, slot).kind === 'newer');
  };
  const uncopied = new Set(followed.filter(needsCopy));
  if (pausesCommits && impossible === null) return uncopied.size === 0 ? [] : [pauseProblem(view, look, [...uncopied])];
  // Feedback is renewed over SQL, which needs only the permission.
  const forbidden = followed.filter(
    (slot) => (impossible === null && uncopied.has(slot)) || (!isAllowed && needsNewFeedback(view, look, slot)),
  );
  return [
    ...(impossible === null || uncopied.size === 0 ? [] : [impossibleProblem(view, look, [...uncopied], impossible)]),
    ...(forbidden.length === 0 ? [] : [forbiddenProblem(view, look, forbidden)]),
  ];
}

/** An idle consumer advances when its own database has a new change. */
function heartbeatsFor(slots: readonly FollowedSlot[]): Advice {
  const databases = [...new Set(slots.map(({ report }) => report.database))].sort();
  const more = databases.length > mostDatabases ? ['do the same in their other databases'] : [];
  return joined(
    [...databases.slice(0, mostDatabases).map((database) => step.writeHeartbeat(database)), ...more],
    ' and ',
  );
}

const mostDatabases = 2;

function forbiddenProblem(view: View, look: ServerLook, slots: readonly FollowedSlot[]): Problem {
  const names = namesOf(slots);
  const allow = step.allowRestart(configOf(view)?.patroni?.dropsCopies === true);
  // Before PostgreSQL 16, a missing copy always needs a restart. A consumer's progress helps only a copy that exists.
  const isOnlyWay =
    majorOf(look.versionNum) < templatesSince && slots.every(({ name }) => findSlot(look, name) === undefined);
  return {
    code: 'restart_never',
    subject: names,
    severity: 'warning',
    what: `slots cannot become ready here until ${isOnlyWay ? '' : 'their consumers advance or '}you allow a restart: ${names}`,
    fix: isOnlyWay
      ? hints.restart_never.restart(siteOf(view), allow)
      : hints.restart_never.either(siteOf(view), heartbeatsFor(slots), allow),
  };
}

/** Whether the last copy has found no spare standby, although the leader may report one. */
function lacksSpare(view: View): boolean {
  return configOf(view)?.failoverSlots.restart === null && view.failures.get('copy_slots')?.lacksSpare === true;
}

/** Standbys restart for their copies in turn, and each then needs a moment to catch up. Waiting for that is routine. */
function expectsOtherStandby(view: View): boolean {
  const turn = view.consul.keys?.restartTurn;
  if (turn?.session != null && turn.value !== view.self.name) return true;
  return awaitedStandbys(view).size > 0 && !hasWaitedForReplica(view);
}

function pauseProblem(view: View, look: ServerLook, slots: readonly FollowedSlot[]): Problem {
  const names = namesOf(slots);
  const { away, unconfirmed, replay, delay } = hints.restart_stops_commits;
  const problem = { code: 'restart_stops_commits', subject: names, severity: 'warning' } as const;
  const stops = 'slots need a restart of this standby, which would stop commits';
  const awaited = awaitedStandbys(view);
  if (awaited.size > 0) return { ...problem, what: `${stops} while ${statesText(awaited)}: ${names}`, fix: away };
  if (!waitsForCommits(view, look))
    return { ...problem, what: `${stops} because another stream confirms none in time: ${names}`, fix: unconfirmed };
  return {
    ...problem,
    what: `${stops} until it has replayed its WAL: ${names}`,
    fix: look.settings.delaysReplay === true ? delay : replay(siteOf(view)),
  };
}

function impossibleProblem(view: View, look: ServerLook, slots: readonly FollowedSlot[], why: string): Problem {
  const names = namesOf(slots);
  const isOnlyMethod = majorOf(look.versionNum) < templatesSince;
  return {
    code: 'restart_impossible',
    subject: names,
    severity: isOnlyMethod ? 'error' : 'warning',
    what: `slots need a file copy here (${names}), but ${why}`,
    fix: isOnlyMethod
      ? withoutRestarts.layout
      : hints.restart_never.either(siteOf(view), heartbeatsFor(slots), withoutRestarts.layout),
  };
}

function namesOf(slots: readonly FollowedSlot[]): string {
  return slots.map((slot) => slot.name).join(', ');
}
