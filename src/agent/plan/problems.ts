import { memberSlotIn } from '../../cluster/names.ts';
import { newerKeysIn } from '../../cluster/newer-keys.ts';
import { provenPrimaries, whichToStop } from '../../cluster/split.ts';
import { type ClusterKeys, type Key, leaderName } from '../../domain/cluster.ts';
import type { Advice } from '../../domain/hints/hint.ts';
import type { Problem } from '../../domain/problem.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { decodingOf, type ServerLook } from '../../domain/server.ts';
import { newerFormatProblem } from '../../domain/stored-format.ts';
import { majorOf, oldestMajor, versionText } from '../../domain/version.ts';
import { leadProblems } from '../../manage/plan/problems.ts';
import { hasRoom, roomProblem } from '../../slots/plan/budget.ts';
import { isDownForCopy } from '../../slots/plan/copy.ts';
import { isFeedbackOverruled } from '../../slots/plan/feedback.ts';
import { idleTimeoutProblems } from '../../slots/plan/idle-timeout.ts';
import { isTakenByAnother, primaries, rivalsOf, severalPrimaries } from '../../slots/plan/leader-key.ts';
import { outrunBecause } from '../../slots/view/former-primary.ts';
import { nativeProblems } from '../../slots/plan/native-problems.ts';
import { pluginProblems } from '../../slots/plan/output-plugins.ts';
import { positionProblems } from '../../slots/plan/positions.ts';
import { declaredSlotProblems } from '../../slots/plan/primary-slots.ts';
import { restartProblems } from '../../slots/plan/restart-problems.ts';
import { retainedWalProblems } from '../../slots/plan/retained-wal.ts';
import { waitProblems } from '../../slots/plan/slot-waits.ts';
import { gateProblems } from '../../slots/plan/standby-gate-problems.ts';
import { unprotectedProblems } from '../../slots/plan/unprotected-problems.ts';
import { succeedsScope } from '../../slots/plan/upgraded-cluster.ts';
import { walLevelProblem } from '../../slots/plan/wal-level.ts';
import { consumersOwnSlots } from '../../slots/view/cluster-slots.ts';
import { needsFeedback } from '../../slots/view/feedback.ts';
import { mayRestartFor, templatesSince } from '../../slots/view/method.ts';
import { hasMemberSlots, wantedPhysicalSlots } from '../../slots/view/physical-slots.ts';
import { hasTableWorker } from '../../slots/view/table-syncs.ts';
import { templateDatabase, templateIn } from '../../slots/view/templates.ts';
import { primaryTimeline } from '../../turn/health.ts';
import {
  answeredFailure,
  configOf,
  findSlot,
  type FollowedSlot,
  followedSlots,
  freshLook,
  isIgnored,
  isUnconfirmed,
  missingAmong,
  physicalSlots,
} from '../../turn/select.ts';
import { modeOf, siteOf } from '../../turn/site.ts';
import type { Memory, View } from '../../turn/view.ts';
import { configProblems } from './config-problems.ts';
import { durabilityProblems } from './durability-problems.ts';
import { failoverProblems } from './failover-problems.ts';
import { healthProblems } from './health-problems.ts';
import { patroniProblems } from './patroni-problems.ts';
import { refusalProblems } from './refusal-problems.ts';
import { replicationProblems } from './replication-problems.ts';
import { streamProblems } from './stream-problems.ts';

/** Everything that is wrong and that an operator can fix, each with the command or setting that fixes it (S7). */
export function problemsOf(view: View): readonly Problem[] {
  const look = freshLook(view.local);
  const known = [
    ...reportedProblems(view),
    ...healthProblems(view),
    ...clusterProblems(view),
    ...(look === null ? [] : serverProblems(view, look)),
    // `serverProblems` reports `wal_level` once, with its fix.
    ...declaredSlotProblems(view).filter(({ code }) => code !== 'wal_level'),
    ...copyProblems(view),
    ...gateProblems(view),
    ...nativeProblems(view),
    ...leadProblems(view),
    ...streamProblems(view),
    ...positionProblems(view),
  ];
  return known.length > 0 ? known : refusalProblems(view);
}

/** A server that starts again within seconds is not reported. */
function copyProblems(view: View): Problem[] {
  const failure = view.failures.get('start_after_copy') ?? view.failures.get('copy_slots');
  if (!isDownForCopy(view.local) || failure === undefined) return [];
  return [
    {
      code: 'down_after_copy',
      severity: 'error',
      what: `this server was stopped for a slot copy and fails to start; no other standby is stopped for a copy until it runs: ${failure.message}`,
      fix: hints.down_after_copy,
    },
  ];
}

function clusterProblems(view: View): Problem[] {
  const problems: Problem[] = [];
  const several = severalPrimaries(view);
  if (several !== null && areAllThere(view, primaries(view))) {
    problems.push({
      code: 'two_primaries',
      severity: 'error',
      what: `${sentenceOf(several)}; no positions are published and no slot is changed until only one remains`,
      fix: view.consul.keys === null ? null : whichToStop(view.consul.keys, primaries(view), view.self),
    });
  }
  const outrun = several === null ? outrunBecause(view) : null;
  if (outrun !== null) {
    problems.push({
      code: 'older_timeline',
      severity: 'error',
      what: `${sentenceOf(outrun)}, so it lacks commits and does not take the leader key`,
      fix: hints.older_timeline(siteOf(view)),
    });
  }
  if (isTakenByAnother(view)) {
    problems.push({
      code: 'member_name_taken',
      severity: 'error',
      what: `another agent, for ${view.consul.keys?.members.get(view.self.name)?.value?.connUrl ?? '?'}, runs under the name ${view.self.name}`,
      fix: hints.member_name_taken,
    });
  }
  if (view.consul.keys !== null) problems.push(...unreadableKeys(view.consul.keys));
  problems.push(...configProblems(view), ...patroniProblems(view));
  return [...problems, ...foreignProblems(view, view.local.look?.systemIdentifier ?? null)];
}

/** `identifier`: the system identifier of this member's data; null = unknown. */
export function foreignProblems(view: View, identifier: string | null): readonly Problem[] {
  const initialize = view.consul.keys?.initialize?.value ?? '';
  if (initialize === '' || identifier === null || initialize === identifier || succeedsScope(view)) return [];
  return [
    {
      code: 'system_identifier',
      severity: 'error',
      what: `this server belongs to another cluster: its system identifier is ${identifier}, the scope's is ${initialize}`,
      fix: foreignFix(view, identifier),
    },
  ];
}

function foreignFix(view: View, identifier: string): Advice {
  const { scope, agent, standby, successor } = hints.system_identifier;
  const site = siteOf(view);
  if (view.consul.keys?.patroniIdentifier === identifier) return agent;
  if (rivalsOf(view).length > 0) return standby(site);
  return site.mode === 'observe' && site.role === 'primary' ? successor(site, view.self.prefix) : scope;
}

function areAllThere({ consul: { keys }, self, local }: View, names: readonly string[]): boolean {
  const timeline = primaryTimeline(local);
  const here = timeline === null ? null : { name: self.name, timeline };
  return keys === null || provenPrimaries(keys, names, here).length > 1;
}

function unreadableKeys(keys: ClusterKeys): Problem[] {
  const problems = newerKeysIn(keys).map((newer) => newerFormatProblem(newer));
  const note = (name: string, key: Key<unknown> | null): void => {
    if (key?.problem == null || key.newer !== undefined) return;
    problems.push({
      code: 'key_unreadable',
      subject: name,
      severity: 'error',
      what: `the key ${name}: ${key.problem}`,
      fix: null,
    });
  };
  note('leader', keys.leader);
  note('status', keys.status);
  note('history', keys.history);
  note('slot_history', keys.slotHistory);
  for (const [name, key] of keys.members) note(`members/${name}`, key);
  return problems;
}

function serverProblems(view: View, look: ServerLook): Problem[] {
  const problems: Problem[] = [];
  if (majorOf(look.versionNum) < oldestMajor) {
    problems.push({
      code: 'server_too_old',
      severity: 'error',
      what: `PostgreSQL ${versionText(look.versionNum)} is too old; advancing a slot requires version ${oldestMajor} or later`,
      fix: hints.server_too_old,
    });
  }
  if (decodingOf(look) === 'off') problems.push(walLevelProblem(look, view));
  problems.push(...privilegeProblems(view, look), ...pluginProblems(view, look));
  problems.push(...durabilityProblems(view, look), ...replicationProblems(view), ...retainedWalProblems(view, look));
  problems.push(...waitProblems(view, look), ...unprotectedProblems(view, look), ...failoverProblems(view, look));
  problems.push(...idleTimeoutProblems(view, look));
  if (look.role === 'standby')
    problems.push(...standbyProblems(view, look), ...idleSlotProblems(view, look), ...ownSlotProblems(view, look));
  return problems;
}

function privilegeProblems(view: View, look: ServerLook): Problem[] {
  const { privileges } = look;
  const problems: Problem[] = [];
  if (!privileges.replication && !privileges.superuser) {
    problems.push({
      code: 'privilege_replication',
      severity: 'error',
      what: "the agent's database role may not use replication slots",
      fix: hints.privilege_replication(siteOf(view), privileges.role),
    });
  }
  if (!privileges.readBinaryFile && mayRestartFor(view, look)) {
    problems.push({
      code: 'privilege_read_file',
      severity: 'warning',
      what: "the agent's database role may not read slot files: no standby can copy a slot from this server while it is the primary",
      fix: hints.privilege_read_file(siteOf(view), privileges.role),
    });
  }
  const usesTemplates =
    majorOf(look.versionNum) >= templatesSince && configOf(view)?.failoverSlots.method !== 'file_copy';
  if (!privileges.logStandbySnapshot && usesTemplates) {
    problems.push({
      code: 'privilege_log_snapshot',
      severity: 'warning',
      what: "the agent's database role may not log the running transactions: while this server is an idle primary, no standby can create a template slot",
      fix: hints.privilege_log_snapshot(siteOf(view), privileges.role),
    });
  }
  if (!privileges.switchWal) {
    problems.push({
      code: 'privilege_switch_wal',
      severity: 'warning',
      what: "the agent's database role may not switch WAL files: if this server is promoted, consumers that were ahead of it miss changes",
      fix: hints.privilege_switch_wal(siteOf(view), privileges.role),
    });
  }
  if (!privileges.monitor) {
    problems.push({
      code: 'privilege_monitor',
      severity: 'warning',
      what: "the agent's database role may not see other roles' replication connections",
      fix: hints.privilege_monitor(siteOf(view), privileges.role),
    });
  }
  return problems;
}

function standbyProblems(view: View, look: ServerLook): Problem[] {
  const followed = followedSlots(view) ?? [];
  const physical = [...wantedPhysicalSlots(view).keys()].filter((name) => findSlot(look, name) === undefined).length;
  if (followed.length === 0 && !needsFeedback(view))
    return physical === 0 || hasRoom(look, physical) ? [] : [roomProblem(look)];
  const problems: Problem[] = [];
  // With `ha: manage`, slotkeeper sets `primary_slot_name` itself, unless `use_slots` is off.
  const isOurs = hasMemberSlots(view);
  // Patroni gives a demoted primary its upstream and its slot together, once there is a leader.
  const awaitsPatroni = modeOf(view) === 'beside' && look.receiver === null && look.settings.upstreamHost === null;
  if (look.settings.primarySlotName === '' && needsFeedback(view) && !isOurs && !awaitsPatroni) {
    problems.push({
      code: 'primary_slot_name',
      severity: 'error',
      what: 'this standby streams without a physical slot: catalog rows that its logical slots need may be vacuumed on the primary',
      fix: slotNameFix(view),
    });
  }
  const missing = physical + missingAmong(followed, look).length;
  const database = templateDatabase(view, look);
  const templates = database !== null && templateIn(look, database) === null ? 1 : 0;
  if (missing + templates > 0 && !hasRoom(look, missing + templates)) problems.push(roomProblem(look));
  problems.push(...feedbackProblems(view, look), ...readerProblems(view.memory, followed));
  problems.push(...restartProblems(view, look, followed));
  return problems;
}

function slotNameFix(view: View): Advice {
  if (view.self.managed?.useSlots === false)
    return "remove postgresql.use_slots from the agent's file, then run `slotkeeper reload`";
  const slot = memberSlotIn(view.consul.keys, view.self.name);
  return hints.primary_slot_name(siteOf(view), slot, configOf(view)?.slots.get(slot)?.type === 'physical');
}

/** A consumer that reads on a standby: its slot on the primary holds WAL there. It counts until that slot has passed the copy. */
function readerProblems(memory: Memory, followed: readonly FollowedSlot[]): Problem[] {
  return followed
    .filter(({ name }) => memory.slots.get(name)?.reader != null)
    .map(({ name }) => ({
      code: 'consumer_on_standby',
      subject: name,
      severity: 'warning',
      what: `a consumer has been reading the slot ${name} on this standby instead of the primary; the agent terminates such connections`,
      fix: hints.consumer_on_standby,
    }));
}

function feedbackProblems(view: View, look: ServerLook): Problem[] {
  if (look.settings.hotStandbyFeedback) return [];
  const failure = answeredFailure(view, 'set_feedback');
  // A reload takes a moment, so the agent first waits for its effect.
  const isOverruled = isFeedbackOverruled(view) && !isUnconfirmed(view, 'settings');
  if (failure === null && !isOverruled) return [];
  return [
    {
      code: 'hot_standby_feedback',
      severity: 'error',
      what:
        failure !== null
          ? `hot_standby_feedback is off and could not be enabled: ${failure.message}`
          : 'hot_standby_feedback is still off after the agent enabled it; a command-line option must be overriding it',
      fix: hints.hot_standby_feedback[failure === null ? 'overridden' : 'refused'](siteOf(view)),
    },
  ];
}

/** slotkeeper does not touch slots that others created on a standby. Only a person knows whether they are still needed. */
function ownSlotProblems(view: View, look: ServerLook): Problem[] {
  if (followedSlots(view) === null) return [];
  return consumersOwnSlots(view.ledger, look)
    .filter((slot) => !slot.active && !isIgnored(configOf(view), slot))
    .filter((slot) => !hasTableWorker(look, slot))
    .map(({ name }) => ({
      code: 'standby_slot_unused',
      subject: name,
      severity: 'warning',
      what: `the slot ${name} on this standby is unused, and retains WAL here and dead rows on the primary; slotkeeper did not create it, and no other member has it`,
      fix: hints.standby_slot_unused(siteOf(view), name),
    }));
}

/**
 * A physical slot keeps the xmin of the last standby that streamed through it, and this standby's feedback passes it on. So dead
 * rows stay on the primary for as long as the slot exists (FACTS 2).
 */
function idleSlotProblems(view: View, look: ServerLook): Problem[] {
  // The agent handles members' slots itself: at once if the member streams elsewhere, later if the member is gone.
  const isOurs = (name: string): boolean =>
    hasMemberSlots(view) && wantedPhysicalSlots(view).has(name) && configOf(view)?.slots.has(name) === false;
  return physicalSlots(look)
    .filter(
      (slot) =>
        !isOurs(slot.name) && !slot.active && !slot.temporary && (slot.xmin !== null || slot.catalogXmin !== null),
    )
    .map((slot) => ({
      code: 'idle_slot_xmin',
      subject: slot.name,
      severity: 'warning',
      what: `the unused physical slot ${slot.name} holds xid ${slot.catalogXmin ?? slot.xmin ?? '?'}; VACUUM on the primary cannot remove newer dead rows`,
      fix: hints.idle_slot_xmin(siteOf(view), slot.name),
    }));
}

/**
 * The problems that watchers have reported, without those that are over. A watcher withdraws a problem when its next attempt
 * succeeds, but makes that attempt only while the server is in a certain state.
 */
function reportedProblems({ reported, local, consul: { keys } }: View): readonly Problem[] {
  const look = freshLook(local);
  const isOver = ({ code, subject }: Problem): boolean =>
    (code === 'leader_host_failed' && (keys === null || subject !== leaderName(keys))) ||
    (code === 'data_directory_unreadable' && look !== null) ||
    (code === 'timeline_history_unreadable' && look?.role === 'standby');
  return [...reported.values()].filter((problem) => !isOver(problem));
}
