import { equal } from '../../base/equal.ts';
import { onceForEach, onceForEachPair } from '../../base/once.ts';
import { redactSetting } from '../../base/redact.ts';
import { leaderName, type Member, type Status } from '../../domain/cluster.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { PendingRestart } from '../../domain/managed.ts';
import { asTold, sentenceOf } from '../../domain/reason.ts';
import { furthestOf, receivesSince, replicationStateOf } from '../../domain/server.ts';
import { isOnLastCopy, type SlotVerdict } from '../../domain/slot.ts';
import { detailsEveryMs } from '../../domain/status-pace.ts';
import { formatVersions } from '../../domain/stored-format.ts';
import { patroniFormatVersion } from '../../domain/version.ts';
import { isFormerRunOver } from '../../manage/plan/former-run.ts';
import { answeringState, managedState, memberRole } from '../../manage/plan/member-state.ts';
import { ownVote } from '../../manage/plan/quorum-votes.ts';
import { needsFinalLook, ownBid, ownCandidacy } from '../../manage/plan/race.ts';
import { acknowledgedPause } from '../../manage/plan/saved-config.ts';
import { handoverWaits } from '../../manage/plan/switchover.ts';
import { isStrictWithoutSpare } from '../../manage/plan/sync-choice.ts';
import { ownRollCall } from '../../manage/view/handover.ts';
import { isJustInterrupted } from '../../manage/view/interruption.ts';
import { ownProgress } from '../../manage/view/own-progress.ts';
import { laggingStandbys, silentStandbys } from '../../manage/view/replies.ts';
import { ownConsent } from '../../manage/view/seen-lease.ts';
import { publishedConsumers, withPublishedGrowth } from '../../slots/plan/consumer-reports.ts';
import { isTakenByAnother, mayPublish, severalPrimaries } from '../../slots/plan/leader-key.ts';
import { lockedOutStatus } from '../../slots/plan/locked-out-status.ts';
import { isStatusEvidence, wantedSlotHistory } from '../../slots/plan/slot-history.ts';
import { hasMoved, physicalReports, type StatusChange, statusChange, wantedStatus } from '../../slots/plan/status.ts';
import { formerPrimaryReport } from '../../slots/plan/unverified.ts';
import { planWindowChecks } from '../../slots/plan/window-gaps.ts';
import { needsFeedback } from '../../slots/view/feedback.ts';
import { withFinalPositions } from '../../slots/view/final-positions.ts';
import { absentSlots, lastVerdicts } from '../../slots/view/last-verdicts.ts';
import { nativeWantsSnapshot } from '../../slots/view/native.ts';
import { closedBecause } from '../../slots/view/positions.ts';
import { readyTableSyncs } from '../../slots/view/table-syncs.ts';
import { usableTemplates, waitsForSnapshot } from '../../slots/view/templates.ts';
import { answeringServer, primaryTimeline } from '../../turn/health.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { freshLook, holdsLeader, ownUpstream, sessionId, timesOf } from '../../turn/select.ts';
import { isOutdated } from '../../turn/snapshot-restore.ts';
import type { ConsulView, View } from '../../turn/view.ts';
import { hasNoSpareStandby, reportedCommitRoles } from '../view/commit-role.ts';
import { statusTokens } from '../view/memory.ts';
import { heardOfOthers } from '../view/other-servers.ts';
import { wantedHistory } from './history.ts';

/** Patroni versions before this one read only the key `optime/leader`. */
const readsStatusSince = [2, 1] as const;

/** Slots that have not moved for this long count as being at rest. */
const restMs = 3_000;

/** What this member's key should say. `problems`: the codes of what is wrong here. */
export function wantedMember(view: View, problems: readonly string[]): Member {
  const { self } = view;
  const { look, stoppedData } = view.local;
  const heard = heardOfOthers(view);
  const fresh = freshLook(view.local);
  const role = memberRole(view);
  const waits = handoverWaits(view);
  const formerPrimary = formerPrimaryReport(view);
  // A standby can refuse connections until a commit ends that waits for it. It must be identified, and so listed, before that.
  const dataId = self.ha === 'manage' ? (fresh ?? view.local.health.probe?.identity)?.dataId : undefined;
  const vote = ownVote(view);
  const { witness } = view.memory.lead.lease;
  const last = lastVerdicts(view);
  const absent = absentSlots(view);
  const silent = silentStandbys(view.memory.lead.replies);
  const lagging = laggingStandbys(view.memory.lead.replies);
  const consumers = publishedConsumers(view);
  const progress = ownProgress(view);
  const commitRoles = reportedCommitRoles(view);
  const lacksSpare = hasNoSpareStandby(view) || (self.ha === 'manage' && isStrictWithoutSpare(view));
  const tableSyncs = readyTableSyncs(view).map(({ slot }) => slot);
  const isServing = self.ha === 'manage' || answeringServer(view.local) !== null;
  return {
    connUrl: self.connUrl,
    ...(self.proxyUrl === undefined ? {} : { proxyUrl: self.proxyUrl }),
    apiUrl: self.apiUrl,
    state: self.ha === 'manage' ? managedState(view) : stateOf(view),
    role,
    ...(role === 'primary' && isServing && (!holdsLeader(view) || closedBecause(view) !== null)
      ? { isPromoting: true }
      : {}),
    version: patroniFormatVersion,
    xlogLocation: look === null ? null : furthestOf(look),
    receiveLsn: look?.receivedLsn ?? null,
    replayLsn: look?.replayedLsn ?? null,
    replicationState: fresh === null ? null : replicationStateOf(fresh),
    timeline: answeringServer(view.local)?.role === 'primary' ? primaryTimeline(view.local) : (look?.timeline ?? null),
    site: self.site,
    tags: self.tags,
    pendingRestart: view.memory.lead.configured.pendingRestart.size > 0,
    pendingRestartReason: withoutSecrets(view.memory.lead.configured.pendingRestart),
    scheduledRestart: view.memory.requests.scheduled?.request ?? null,
    pause: acknowledgedPause(view),
    slots: toldVerdicts(view.verdicts),
    ...(last === null ? {} : { lastSlots: toldVerdicts(last) }),
    extras: {
      agentVersion: self.agentVersion,
      serverVersionNum: look?.versionNum ?? null,
      systemIdentifier: (look ?? answeringServer(view.local))?.systemIdentifier ?? null,
      upstream: ownUpstream(view),
      primarySlotName: look !== null && look.settings.primarySlotName !== '' ? look.settings.primarySlotName : null,
      receivesSinceMs: fresh === null ? null : receivesSince(fresh),
      physical: look === null ? new Map() : physicalReports(look),
      needsFeedback: needsFeedback(view),
      hotStandbyFeedback: look?.settings.hotStandbyFeedback ?? false,
      templates: usableTemplates(view.local),
      ...(tableSyncs.length === 0 ? {} : { readyTableSyncs: tableSyncs }),
      bid: ownBid(view),
      candidacy: ownCandidacy(view),
      handoverWaits: waits === null ? null : sentenceOf(waits),
      ...(self.ha === 'manage'
        ? { rollCall: ownRollCall(view), knowsQuorum: true, leaseConsent: ownConsent(view) }
        : { observes: true }),
      ...(witness === null ? {} : { witness }),
      readsSlotKeys: true,
      readsStatusFormat: formatVersions.status,
      ...(formerPrimary === null ? {} : { formerPrimary }),
      ...(dataId === undefined ? {} : { dataId }),
      ...(vote === null ? {} : { vote }),
      ...(silent.size === 0 ? {} : { silentStandbys: silent }),
      ...(lagging.size === 0 ? {} : { laggingStandbys: lagging }),
      ...(commitRoles.size === 0 ? {} : { commitRoles }),
      ...(lacksSpare ? { hasNoSpareStandby: true } : {}),
      ...(consumers.size === 0 ? {} : { consumers }),
      ...(progress === null ? {} : { progress }),
      ...(heard.size === 0 ? {} : { heard }),
      ...(stoppedData === undefined ? {} : { stoppedData }),
      ...(absent === null ? {} : { absentSlots: absent }),
      ...(fresh === null && answeringServer(view.local) !== null ? { isUnpolled: true } : {}),
      wantsSnapshot: waitsForSnapshot(view) || nativeWantsSnapshot(view),
      problems,
    },
  };
}

const toldVerdicts = onceForEach(
  (verdicts: readonly SlotVerdict[]): Member['slots'] =>
    new Map(verdicts.map((verdict) => [verdict.slot, toldVerdict(verdict)])),
);

/** The verdict with its reason in the form in which Consul returns it. Otherwise an unchanged key would be written again. */
function toldVerdict(found: SlotVerdict): SlotVerdict {
  const { verdict } = found;
  return verdict.kind === 'ready' ? found : { ...found, verdict: { ...verdict, reason: asTold(verdict.reason) } };
}

/** Patroni's words for the state of the server. */
function stateOf(view: View): string {
  if (view.running.has('server')) return 'restarting';
  const { trouble } = view.local;
  if (answeringServer(view.local) !== null) return answeringState(view.local);
  switch (trouble) {
    case 'not_running':
      return 'stopped';
    case 'starting':
      return 'starting';
    case 'stopping':
      return 'stopping';
    case 'refused':
    case 'timeout':
    case 'other':
      return 'unknown';
    case null:
      return 'starting';
  }
}

export function planMember(view: View, member: Member): readonly Intent[] {
  const session = sessionId(view.session);
  if (view.consul.keys === null || session === null) return [];
  if (isTakenByAnother(view)) {
    const isReported = view.consul.keys.namesakes?.some((each) => each.session === session) === true;
    return isReported ? [] : [act({ kind: 'report_namesake', session, connUrl: view.self.connUrl })];
  }
  const own = view.consul.keys.members.get(view.self.name) ?? null;
  const former = own?.session != null && own.session !== session ? own.session : null;
  if (former !== null && (view.self.ha === 'observe' || !isFormerRunOver(view, session, former))) return [];
  const before = own?.session === session ? own.value : null;
  if (before !== null) {
    // Every write costs all agents a turn, while clients are waiting for them.
    if (isJustInterrupted(view) && !isAwaited(view, before, member)) return [];
    const { memberWrittenAtMs, movedAtMs } = view.memory;
    const isTime = view.nowMs - (memberWrittenAtMs ?? -Infinity) >= timesOf(view).loopWait * 1_000;
    // Once slots are at rest, their final positions are written once.
    const isAtRest = movedAtMs !== null && view.nowMs - movedAtMs >= restMs;
    const isOldPosition = isAtRest && !equal(logicalPositions(before), logicalPositions(member));
    const isSameGist =
      haveSameGist(before.slots, member.slots) && equal(withoutDetails(before), withoutDetails(member));
    if (isSameGist && ((!isTime && !isOldPosition) || equal(before, withoutDrift(before, member)))) return [];
  }
  return [act({ kind: 'publish_member', session, former, member })];
}

/** Whether clients or an election wait for this change: the server starts or stops serving, or there is a new bid. */
function isAwaited(view: View, before: Member, member: Member): boolean {
  const served = ({ state, role, isPromoting }: Member): unknown => (state === 'running' ? [role, isPromoting] : null);
  if (!equal(served(before), served(member))) return true;
  const bid = member.extras?.bid ?? null;
  // A bid that the running look makes final would only delay the final one.
  return bid !== null && !equal(before.extras?.bid, bid) && !needsFinalLook(view);
}

/** The member with its published positions where these have hardly changed. */
function withoutDrift(before: Member, member: Member): Member {
  const told = (was: Lsn | null, is: Lsn | null): Lsn | null => (hasMoved(was, is) ? is : was);
  const slots = [...member.slots].map(([name, verdict]): readonly [string, SlotVerdict] => {
    if (verdict.type === 'logical') return [name, verdict];
    return [name, { ...verdict, position: told(before.slots.get(name)?.position ?? null, verdict.position) }];
  });
  const physical = [...(member.extras?.physical ?? [])].map(([name, report]) => {
    const was = before.extras?.physical.get(name);
    const restartLsn = told(was?.restartLsn ?? null, report.restartLsn);
    const xmin = was !== undefined && restartLsn === was.restartLsn ? was.xmin : report.xmin;
    return [name, { ...report, restartLsn, xmin }] as const;
  });
  const reports = member.extras?.consumers;
  const consumers = reports === undefined ? {} : { consumers: withPublishedGrowth(before.extras?.consumers, reports) };
  return {
    ...member,
    xlogLocation: told(before.xlogLocation, member.xlogLocation),
    receiveLsn: told(before.receiveLsn, member.receiveLsn),
    replayLsn: told(before.replayLsn, member.replayLsn),
    slots: new Map(slots),
    extras: member.extras === null ? null : { ...member.extras, physical: new Map(physical), ...consumers },
  };
}

/** The positions that `movedAtMs` watches: physical slots move with every write, so they are left out. */
function logicalPositions(member: Member): unknown {
  const logical = [...member.slots.values()].filter((verdict) => verdict.type === 'logical');
  return new Map(logical.map((verdict) => [verdict.slot, verdict.position]));
}

const haveSameGist = onceForEachPair(
  (before: Member['slots'], now: Member['slots']): boolean =>
    before.size === now.size &&
    [...now.values()].every((is) => {
      const was = before.get(is.slot);
      if (was?.verdict.kind !== is.verdict.kind) return false;
      // Until a last copy is published, the advice is to recreate the slot, which replaces that copy.
      return was.drill?.atWallMs === is.drill?.atWallMs && isOnLastCopy(was) === isOnLastCopy(is);
    }),
);

/** The member without values that change all the time. Such changes wait for the next regular write. */
function withoutDetails(member: Member): unknown {
  return {
    ...member,
    xlogLocation: null,
    receiveLsn: null,
    replayLsn: null,
    replicationState: null,
    slots: null,
    extras:
      member.extras === null
        ? null
        : {
            ...member.extras,
            candidacy: member.extras.candidacy?.unfitCode ?? member.extras.candidacy?.unfit != null,
            replay: member.extras.candidacy?.replay ?? null,
            silentStandbys: [...(member.extras.silentStandbys?.keys() ?? [])].sort(),
            laggingStandbys: [...(member.extras.laggingStandbys?.keys() ?? [])].sort(),
            consumers: null,
            // The first figures are written at once.
            progress: [member.extras.progress?.operation, (member.extras.progress?.bytesPerSecond ?? null) === null],
            templates: [...member.extras.templates.keys()].sort(),
            physical: new Map(
              [...member.extras.physical].map(([name, slot]) => [name, [slot.active, slot.catalogXmin === null]]),
            ),
          },
  };
}

/** Where others promote, the leader key is released when the shutdown begins, before the last positions are known (S1.10). */
function planFinalStatus(view: View): readonly Intent[] {
  const [{ keys }, session] = [view.consul, sessionId(view.session)];
  if (view.self.ha === 'manage' || keys?.status?.value == null || session === null || leaderName(keys) !== null)
    return [];
  const { value: before, modifyIndex: replaces } = keys.status;
  const status = withFinalPositions(view, before);
  const isOver = status === before || before.extras?.successors !== undefined;
  return isOver ? [] : [act({ kind: 'publish_status', session, status, legacyOptime: false, replaces })];
}

/** The keys that only the leader writes, each in a transaction that checks the lock (S6). */
export function planPublications(view: View): readonly Intent[] {
  if (!holdsLeader(view)) return planFinalStatus(view);
  const several = severalPrimaries(view);
  if (several !== null) return [hold('status', several)];
  const session = sessionId(view.session);
  const advanced = lockedOutStatus(view);
  if (session !== null && advanced !== null)
    return [act({ kind: 'publish_status', session, status: advanced, legacyOptime: hasOldMember(view.consul) })];
  if (session === null || !mayPublish(view)) return [hold('status', { code: 'not_primary' })];
  // The former leader's `status` must stay: it alone says how far the WAL must be moved on.
  const closed = closedBecause(view);
  if (closed !== null) return [hold('status', closed)];
  const status = wantedStatus(view);
  if (status === null) return [hold('status', { code: 'not_looked_at' })];
  const intents = [...planWindowChecks(view)];
  const slotHistory = wantedSlotHistory(view);
  if (slotHistory !== null)
    intents.push(
      act({
        kind: 'publish_slot_history',
        session,
        slotHistory,
        index: view.consul.keys?.slotHistory?.modifyIndex ?? 0,
      }),
    );
  const look = freshLook(view.local);
  if (look !== null && view.consul.keys?.initialize === null) {
    intents.push(act({ kind: 'publish_initialize', session, systemIdentifier: look.systemIdentifier }));
  }
  const history = wantedHistory(view);
  if (history !== null) intents.push(act({ kind: 'publish_history', session, history }));
  const before = view.consul.keys?.status?.value ?? null;
  if (isStatusEvidence(view)) {
    intents.push(hold('status', { code: 'gap_not_recorded' }));
  } else if (!isNotedSoon(view, status) && (isOutdated(view, 'status') || isDue(view, statusChange(before, status)))) {
    intents.push(act({ kind: 'publish_status', session, status, legacyOptime: hasOldMember(view.consul) }));
  }
  return intents;
}

/**
 * Whether `status` must wait for the ledger. The next run of the agent takes every slot that the ledger lacks for a new one. So
 * the ledger must list it first (S3).
 */
function isNotedSoon({ ledger, savedLedger, running, failures }: View, status: Status): boolean {
  if (ledger === savedLedger || running.has('server') || failures.has('save_ledger')) return false;
  const names = [...(status.extras?.logical.keys() ?? [])];
  return names.some((name) => ledger?.slots.has(name) === true && savedLedger?.slots.has(name) !== true);
}

/** Whether a change is written now: slots at once, positions as the budget allows, slow drift at intervals. */
function isDue(view: View, change: StatusChange): boolean {
  const sinceMs = view.nowMs - (view.memory.statusWrittenAtMs ?? -Infinity);
  switch (change) {
    case 'none':
      return false;
    case 'slots':
      return true;
    case 'positions':
      return statusTokens(view) >= 1;
    case 'details':
      return sinceMs >= detailsEveryMs;
    case 'optime':
      return sinceMs >= timesOf(view).loopWait * 1_000;
  }
}

function hasOldMember(consul: ConsulView): boolean {
  for (const { value } of consul.keys?.members.values() ?? []) {
    if (value === null || value.extras !== null) continue;
    const [major = 0, minor = 0] = (value.version ?? '0').split('.').map(Number);
    if (major < readsStatusSince[0] || (major === readsStatusSince[0] && minor < readsStatusSince[1])) return true;
  }
  return false;
}

function withoutSecrets(pending: PendingRestart): PendingRestart {
  if (pending.size === 0) return pending;
  return new Map(
    [...pending].map(([name, { from, to }]) => [
      name,
      { from: redactSetting(name, from), to: redactSetting(name, to) },
    ]),
  );
}
