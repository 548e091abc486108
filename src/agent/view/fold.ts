import { equal } from '../../base/equal.ts';
import { currentStatus } from '../../cluster/members.ts';
import { laneOf, traitsOf } from '../../domain/action-table.ts';
import { type Action, type ActionOf, type Attempt, attemptOf, keyOf, type Outcome } from '../../domain/action.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { ConfigDecoder } from '../../domain/config.ts';
import type { DiskState } from '../../domain/disk.ts';
import { type Lane, slotLane } from '../../domain/lane.ts';
import type { Problem } from '../../domain/problem.ts';
import type { AgentRequest } from '../../domain/request.ts';
import { hasReceivedWal, type ServerLook } from '../../domain/server.ts';
import { failsafeAfterRequest } from '../../manage/view/failsafe.ts';
import {
  leadAfterDisk,
  leadAfterLook,
  leadAfterNotes,
  leadAfterOutcome,
  leadAfterProbe,
  leadAfterStart,
  rememberLead,
} from '../../manage/view/lead-memory.ts';
import { rememberLease, withLeaseEvent } from '../../manage/view/lease-memory.ts';
import { splitSavedText, withLostSlotKeys, withSavedSlotKeys } from '../../manage/view/lost-slot-keys.ts';
import { withProgress } from '../../manage/view/own-progress.ts';
import {
  rememberRequests,
  requestsAfterOutcome,
  requestsAfterReload,
  requestsAfterRequest,
} from '../../manage/view/requests.ts';
import { isMovedToStandbyCluster } from '../../manage/view/takeover.ts';
import {
  isAdvance,
  isSlotMove,
  withFinishedAdvances,
  withFinishedCopies,
  withStartedMoves,
} from '../../slots/view/advances.ts';
import { asPrimaryAfterDisk } from '../../slots/view/as-primary.ts';
import { rememberClusterSlots } from '../../slots/view/cluster-slots.ts';
import { withReadings } from '../../slots/view/final-positions.ts';
import { rememberForeignGate } from '../../slots/view/foreign-gate.ts';
import {
  ledgerAfterLook,
  ledgerAfterOutcome,
  withInstalledSlots,
  withKeyedSlots,
  withMissingSlots,
} from '../../slots/view/ledger.ts';
import { withLaterMoves } from '../../slots/view/moved-slots.ts';
import { nativeAfterOutcome, rememberNative } from '../../slots/view/native-memory.ts';
import { showsUndecodable } from '../../slots/view/reads.ts';
import { rememberGate } from '../../slots/view/standby-gate.ts';
import { verdictsOf } from '../../slots/view/verdict.ts';
import { healthAfterLook, healthAfterProbe, healthAfterVitals, noHealth } from '../../turn/health.ts';
import type { RequestMemory } from '../../turn/lead-state.ts';
import type { Observation } from '../../turn/observation.ts';
import { findSlot, sessionId } from '../../turn/select.ts';
import { afterRestore, restoredAfterWrite } from '../../turn/snapshot-restore.ts';
import type { Contact, Failure, Running, Self, Unconfirmed, View } from '../../turn/view.ts';
import { impactOf } from './impact.ts';
import { withConfigInForce, withLastGoodConfig, withSavedConfig } from './last-good-config.ts';
import {
  memoryAfterFailure,
  memoryAfterKeys,
  memoryAfterLedger,
  memoryAfterLook,
  memoryAfterOutcome,
  memoryAfterStart,
  noMemory,
  remember,
  withStanding,
} from './memory.ts';
import { rememberPastLeader } from './past-leader.ts';

/** How long an effect is waited for at most: a lost observation must not stop a lane for good. */
const confirmationMs = 5_000;
/** A refusal can have a cause that no key shows, such as a lock delay. Then the agent tries again after this time. */
const refusalMs = 1_000;
/** The same for the leader key. It is shorter because the cluster has no leader meanwhile, and a lock delay costs no Raft write. */
const keyRefusalMs = 200;

/** What an agent knows before it has learnt anything. */
export function initialView(self: Self, nowMs: number, nowWallMs: number): View {
  return {
    self,
    nowMs,
    nowWallMs,
    consul: { contact: { kind: 'never' }, keys: null },
    session: { kind: 'none', why: 'not created yet' },
    config: null,
    configText: null,
    local: {
      contact: { kind: 'never' },
      trouble: null,
      look: null,
      lookedAtMs: null,
      copyInterrupted: false,
      health: noHealth,
      disk: null,
      history: null,
    },
    ledger: null,
    savedLedger: null,
    running: new Map(),
    failures: new Map(),
    unconfirmed: new Map(),
    memory: noMemory(nowMs),
    verdicts: [],
    reported: new Map(),
  };
}

/** The view after one more observation. Pure and total. Without `decodeConfig`, a misspelled key rejects a whole configuration. */
export function fold(view: View, observation: Observation, decodeConfig: ConfigDecoder | null = null): View {
  // Both clocks must be of one moment, otherwise they would seem to drift apart.
  const { atMs, wallMs } = observation;
  const timed: View = atMs < view.nowMs ? view : { ...view, nowMs: atMs, nowWallMs: wallMs };
  // Each step sees this observation's result of the steps before it, and the previous result of those after it.
  // The lease comes first: the end of a term, the guard and the vacancy are derived from it. Leadership precedes the return below,
  // because time alone can end a lease, and precedes the slots, because the gate and the verdicts read `syncAttempted` and
  // `memberSlots`.
  const led = rememberLead(view, rememberLease(view, learn(timed, observation, decodeConfig)));
  if (!impactOf(observation).onSlots) return led;
  // None of these seven needs another's new result. `remember` reads `native.cascadeUntilMs` as of the previous observation.
  const known = withMissingSlots(rememberClusterSlots(view, rememberPastLeader(view, led)));
  const learnt = rememberRequests(rememberForeignGate(rememberGate(rememberNative(remember(known)))));
  // Verdicts read `clusterSlots`, the slots' memory and the native memory: from older ones, a slot could be ready after it has lost
  // its protection. `withStanding` stores the verdicts.
  const verdicts = verdictsOf(learnt);
  return withStanding(verdicts === view.verdicts ? learnt : { ...learnt, verdicts });
}

function learn(view: View, observation: Observation, decodeConfig: ConfigDecoder | null): View {
  switch (observation.kind) {
    case 'tick':
      return view;
    case 'keys': {
      const next = withKeyedSlots(withSavedSlotKeys(withKeys(view, observation.keys), decodeConfig));
      const isUnchanged = next.consul.keys?.config === view.consul.keys?.config;
      return isUnchanged ? withConfigInForce(next, decodeConfig) : withLastGoodConfig(next, decodeConfig);
    }
    case 'consul_contact':
      return { ...view, consul: { ...view.consul, contact: good(view.nowMs) } };
    case 'consul_trouble':
      return { ...view, consul: { ...view.consul, contact: broken(view.consul.contact, view.nowMs, observation.why) } };
    case 'session':
      return { ...view, session: observation.session };
    case 'look':
      return withLook(view, observation.look, observation.startedAtMs);
    case 'server_trouble': {
      const [next, { atShutdown }] = [withTrouble(view, observation), observation];
      return atShutdown === undefined ? next : { ...next, memory: withReadings(next.memory, { atShutdown }) };
    }
    case 'answers':
      return { ...view, local: { ...view.local, answers: observation.answers } };
    case 'lease':
      return withLeaseEvent(view, observation.event);
    case 'vitals':
      return { ...view, local: { ...view.local, health: healthAfterVitals(view, observation.vitals) } };
    case 'timeline_history':
      return {
        ...view,
        local: { ...view.local, history: { timeline: observation.timeline, switches: observation.switches } },
      };
    case 'disk':
      return withDisk(view, observation.disk, observation.startedAtMs);
    case 'notes': {
      const { notes, config } = observation;
      const saved = isMovedToStandbyCluster(view, notes, config)
        ? { config: null, configText: null }
        : { config, configText: notes.configText };
      const memory = { ...view.memory, lead: leadAfterNotes(view, { ...notes, configText: saved.configText }) };
      const { text, slotKeys: savedSlotKeys } = splitSavedText(saved.configText);
      const next = withSavedSlotKeys(
        { ...view, memory, ...(savedSlotKeys.size === 0 ? {} : { savedSlotKeys }) },
        decodeConfig,
      );
      return withSavedConfig(next, { config: saved.config, configText: text }, decodeConfig);
    }
    case 'ledger':
      return withKeyedSlots({
        ...view,
        ledger: observation.ledger,
        savedLedger: observation.ledger,
        memory: memoryAfterLedger(view, observation.ledger),
      });
    case 'ledger_file':
      return withInstalledSlots(view, observation.ledger);
    case 'batch':
      return withBatch(view, observation.parts, decodeConfig);
    case 'started':
      return withStarted(view, observation.action);
    case 'progress':
      return withProgress(view, observation.measured);
    case 'outcome': {
      const next = withRequests(
        withOutcome(view, observation.outcome),
        requestsAfterOutcome(view.memory.requests, observation.outcome),
      );
      // An unknown configuration may only have waited for the saved copy, which is gone with the data.
      return next.config === null ? withConfigInForce(next, decodeConfig) : next;
    }
    case 'request':
      return withRequest(view, observation.request);
    case 'reloaded':
      return withConfigInForce(withReloaded(view, observation.self, observation.problems), decodeConfig);
    case 'problem': {
      const reported = new Map(view.reported);
      const key = observation.key ?? observation.problem.code;
      if (observation.present) reported.set(key, observation.problem);
      else reported.delete(key);
      return { ...view, reported };
    }
  }
}

function withKeys(view: View, read: ClusterKeys): View {
  const { keys, restored } = afterRestore(view, withLostSlotKeys(view.consul.keys, read));
  // After a restore of Consul, indexes that the agent waited for mean nothing.
  const isVoid = restored !== null && restored.atMs === view.nowMs;
  return {
    ...view,
    failures: isSameConfig(view.consul.keys, keys)
      ? view.failures
      : withPromptRetry(withoutRefusedSlots(view.failures)),
    consul: { contact: good(view.nowMs), keys },
    memory: { ...memoryAfterKeys(view, keys), restored },
    unconfirmed: filtered(view.unconfirmed, (entry) => entry.index === null || (entry.index > keys.index && !isVoid)),
  };
}

function isSameConfig(before: ClusterKeys | null, keys: ClusterKeys): boolean {
  if (before?.config?.modifyIndex !== keys.config?.modifyIndex) return false;
  return before === null || equal(before.slotKeys, keys.slotKeys);
}

/** A new configuration is a new request: the agent retries at once to create slots that it failed to create before. */
function withoutRefusedSlots(failures: View['failures']): View['failures'] {
  return new Map([...failures].filter(([, { attempt }]) => traitsOf(attempt.kind).afterNewSettings !== 'forget'));
}

/** New settings may have corrected the error, so the back-off starts again. The failure stays until an attempt succeeds. */
function withPromptRetry(failures: View['failures']): View['failures'] {
  return new Map(
    [...failures].map(([key, failure]) => [
      key,
      traitsOf(failure.attempt.kind).afterNewSettings === 'retry' || failure.isBeforeRestart === true
        ? { ...failure, count: 1 }
        : failure,
    ]),
  );
}

function withTrouble(view: View, failed: Extract<Observation, { kind: 'server_trouble' }>): View {
  const { trouble, why, copyInterrupted, probed } = failed;
  const lead = probed === undefined ? view.memory.lead : leadAfterProbe(view, probed.probe, probed.startedAtMs);
  // While the agent is locked out, no look will confirm an action.
  const isConfirmed = ({ index, sinceMs }: Unconfirmed): boolean =>
    index === null && probed?.probe.accepts === true && probed.startedAtMs >= sinceMs;
  return {
    ...view,
    unconfirmed: filtered(view.unconfirmed, (entry) => !isConfirmed(entry)),
    local: {
      ...view.local,
      contact: broken(view.local.contact, view.nowMs, why),
      trouble,
      copyInterrupted: copyInterrupted || isAtCopy(view.running),
      health: healthAfterProbe(view, probed?.probe ?? null),
      disk: probed?.probe.processes === 'server' ? null : view.local.disk,
      stoppedData: failed.stoppedData,
    },
    memory: { ...view.memory, lead },
  };
}

function withLook(view: View, seen: ServerLook, startedAtMs: number): View {
  const look = withLaterMoves(seen, view.local.look, view.memory.slots, startedAtMs);
  const isConfirmed = (entry: Unconfirmed): boolean => entry.index === null && startedAtMs >= entry.sinceMs;
  const isTouched = (name: string): boolean =>
    view.unconfirmed.size > 0 &&
    [slotLane(name), 'server' as const].some(
      (lane) => startedAtMs < (view.unconfirmed.get(lane)?.sinceMs ?? -Infinity),
    );
  const memory = { ...memoryAfterLook(view, look, startedAtMs), lead: leadAfterLook(view, look, startedAtMs) };
  const isUntold = (name: string): boolean => {
    // If this run ends before it has read anything from Consul, the next one still needs the ledger. Where `status` was deleted or damaged,
    // nothing else knows which slots the cluster had.
    if (view.consul.keys?.status?.value == null && memory.lastStatus === null) return true;
    if (look.role !== 'primary') return false;
    const told = memory.lastStatus?.extras?.logical.get(name)?.incarnation;
    return told !== undefined && told !== memory.firstPositions.get(name);
  };
  const reports = currentStatus(view.consul.keys)?.extras?.logical ?? null;
  const isSameRun = look.role === 'primary' && view.local.look?.startedAtWallMs === look.startedAtWallMs;
  return {
    ...view,
    local: {
      ...view.local,
      history: isSameRun ? view.local.history : null,
      contact: good(view.nowMs),
      trouble: null,
      look,
      lookedAtMs: startedAtMs,
      health: healthAfterLook(view.local, look),
      copyInterrupted: false,
      disk: null,
      stoppedData: undefined,
      walArrivedAtMs: hasReceivedWal(view.local.look, look) ? startedAtMs : view.local.walArrivedAtMs,
    },
    memory,
    ledger: ledgerAfterLook(view.ledger, look, { isTouched, isUntold, reports, firstPositions: memory.firstPositions }),
    failures: filtered(
      view.failures,
      ({ attempt, lastAtMs }) => startedAtMs < lastAtMs || !isOver(view, attempt, look),
    ),
    unconfirmed: filtered(view.unconfirmed, (entry) => !isConfirmed(entry)),
  };
}

function isOver(view: View, attempt: Attempt, look: ServerLook): boolean {
  const follows = look.role === 'primary' || look.receiver?.status === 'streaming';
  return (
    traitsOf(attempt.kind).isDoneByRunning === true ||
    (attempt.kind === 'rewind' && follows) ||
    isOverForSlot(view, attempt, look)
  );
}

/** Whether the slot shows that the failed action is not needed any more: the slot exists, is gone, or another uses it. */
function isOverForSlot({ running }: View, { kind, about: [name = ''] }: Attempt, look: ServerLook): boolean {
  const slot = findSlot(look, name);
  const isTaken = slot === undefined || (slot.active && !running.has(slotLane(name)));
  switch (kind) {
    case 'create_physical_slot':
    case 'copy_from_template':
      return slot !== undefined;
    case 'drop_slot':
      return slot === undefined;
    case 'probe_slot':
      return slot === undefined || look.role === 'primary';
    case 'advance_logical_slot':
      return isTaken || look.role === 'primary';
    case 'advance_physical_slot':
    case 'move_idle_slot':
      return isTaken;
    default:
      return false;
  }
}

/**
 * For a server that is down, the data directory shows the effects of actions. A reading that began before such an action ended is
 * outdated.
 */
function withDisk(view: View, disk: DiskState, startedAtMs: number): View {
  if (diskLanes.some((lane) => view.running.has(lane) || startedAtMs < (view.unconfirmed.get(lane)?.sinceMs ?? 0)))
    return view;
  const isConfirmed = (entry: Unconfirmed): boolean => entry.index === null && startedAtMs >= entry.sinceMs;
  return {
    ...view,
    local: { ...view.local, disk },
    memory: { ...view.memory, lead: leadAfterDisk(view.memory, disk), asPrimary: asPrimaryAfterDisk(view, disk) },
    unconfirmed: filtered(view.unconfirmed, (entry) => !isConfirmed(entry)),
  };
}

/**
 * During a file copy, and the start after it, the directory does not show why the server is down. Without this, a failure would
 * release the restart turn too early, and another standby would be stopped.
 */
function isAtCopy(running: ReadonlyMap<Lane, Running>): boolean {
  const kind = running.get('server')?.action.kind;
  return kind === 'copy_slots' || kind === 'start_after_copy';
}

/** The lanes whose actions change the data directory, or start or stop the server. */
const diskLanes: readonly Lane[] = ['server', 'fence'];

/** Such an action outdates what was read from the data directory. */
function withoutDisk(view: View, lane: Lane): View {
  return diskLanes.includes(lane) ? { ...view, local: { ...view.local, disk: null } } : view;
}

function withRequests(view: View, requests: RequestMemory): View {
  return requests === view.memory.requests ? view : { ...view, memory: { ...view.memory, requests } };
}

function withReloaded(view: View, self: Self | null, problems: readonly Problem[]): View {
  const others = [...view.reported].filter(([code]) => !reloadProblems.includes(code));
  const reported = new Map([...others, ...problems.map((problem) => [problem.code, problem] as const)]);
  const told = { ...view, reported };
  if (self === null) return told;
  // The wait between copies prevents restarts in a loop, so it stays only after an attempt that cost one.
  const memory = { ...view.memory, copies: filtered(view.memory.copies, ({ triedFrom }) => triedFrom === null) };
  return withRequests({ ...told, self, memory, failures: withPromptRetry(view.failures) }, requestsAfterReload(view));
}

/** All problem codes that a reload of the agent's file can report. */
const reloadProblems: readonly string[] = ['agent_file', 'agent_file_kept'];

/** The answer to a failsafe request binds this member, so both are stored in one step. */
function withRequest(view: View, request: AgentRequest): View {
  const failsafe = failsafeAfterRequest(view, request);
  const asked = withRequests(view, requestsAfterRequest(view, request));
  return { ...asked, memory: { ...asked.memory, lead: { ...asked.memory.lead, failsafe } } };
}

function withStarted(view: View, action: Action): View {
  const running = new Map(view.running).set(laneOf(action), { action, sinceMs: view.nowMs });
  const memory = { ...memoryAfterStart(view, action), lead: leadAfterStart(view, action) };
  return withoutDisk({ ...view, running, memory }, laneOf(action));
}

function withBatch(view: View, parts: readonly Observation[], decodeConfig: ConfigDecoder | null): View {
  const started: Action[] = [];
  const finished: Extract<Outcome, { kind: 'done' }>[] = [];
  const copied: ActionOf<'copy_from_template'>[] = [];
  let next = view;
  for (const part of parts) {
    if (part.kind === 'started' && isSlotMove(part.action)) started.push(part.action);
    else if (part.kind === 'outcome' && part.outcome.kind === 'done' && isAdvance(part.outcome.done.action))
      finished.push(part.outcome);
    else if (
      part.kind === 'outcome' &&
      part.outcome.kind === 'done' &&
      part.outcome.done.action.kind === 'copy_from_template'
    )
      copied.push(part.outcome.done.action);
    else next = learn(next, part, decodeConfig);
  }
  return withFinishedCopies(withFinishedAdvances(withStartedMoves(next, started), finished), copied, confirmationMs);
}

function withOutcome(view: View, outcome: Outcome): View {
  if (outcome.kind === 'done' && isAdvance(outcome.done.action)) return withFinishedAdvances(view, [outcome]);
  const action = outcome.kind === 'done' ? outcome.done.action : outcome.action;
  if (outcome.kind === 'done' && action.kind === 'copy_from_template')
    return withFinishedCopies(view, [action], confirmationMs);
  const lane = laneOf(action);
  const running = new Map(view.running);
  running.delete(lane);
  const failures = new Map(view.failures);
  const unconfirmed = new Map(view.unconfirmed);
  const effect = effectOf(view, outcome);
  if (effect === null) unconfirmed.delete(lane);
  else unconfirmed.set(lane, effect);
  const lead = leadAfterOutcome(view, outcome);
  const next = withoutDisk({ ...view, running, failures, unconfirmed, memory: { ...view.memory, lead } }, lane);
  if (outcome.kind === 'failed') {
    // A refused transaction is not a failure: the keys have changed, and the next view decides again.
    if (!outcome.failure.refused) failures.set(keyOf(action), failureAfter(view, outcome));
    return {
      ...next,
      memory: memoryAfterFailure(next.memory, action),
      session:
        outcome.failure.sessionDead && 'session' in action && action.session === sessionId(view.session)
          ? { kind: 'none', why: 'the session no longer exists in Consul' }
          : view.session,
    };
  }
  failures.delete(keyOf(action));
  return {
    ...next,
    memory: {
      ...memoryAfterOutcome(view, outcome),
      native: nativeAfterOutcome(view, outcome),
      lead,
      restored: restoredAfterWrite(view, action.kind),
    },
    ledger: ledgerAfterOutcome(view, outcome),
    savedLedger: outcome.done.action.kind === 'save_ledger' ? outcome.done.action.ledger : view.savedLedger,
  };
}

function failureAfter(view: View, outcome: Extract<Outcome, { kind: 'failed' }>): Failure {
  const before = view.failures.get(keyOf(outcome.action));
  const failure: Failure = {
    attempt: attemptOf(outcome.action),
    count: (before?.count ?? 0) + 1,
    sinceMs: before?.sinceMs ?? view.nowMs,
    lastAtMs: view.nowMs,
    message: outcome.failure.message,
    sqlstate: outcome.failure.sqlstate,
    trouble: outcome.failure.trouble,
    ...(outcome.failure.isBeforeRestart === true ? { isBeforeRestart: true } : {}),
    ...(outcome.failure.lacksSpare === true ? { lacksSpare: true } : {}),
  };
  const decodingError = showsUndecodable(view.local, failure, outcome.failure)
    ? failure.message
    : before?.decodingError;
  return decodingError === undefined ? failure : { ...failure, decodingError };
}

/** What must be observed before the action's lane is free again; null = nothing, or it was observed already. */
function effectOf(view: View, outcome: Outcome): Unconfirmed | null {
  if (outcome.kind === 'done' && traitsOf(outcome.done.action.kind).leavesNoTrace === true) return null;
  const sinceMs = view.nowMs;
  const seenIndex = view.consul.keys?.index ?? 0;
  if (outcome.kind === 'failed' && outcome.failure.refused) {
    // The refused action was planned from keys that are outdated by now.
    const againMs = outcome.action.kind === 'acquire_leader' ? keyRefusalMs : refusalMs;
    return { sinceMs, untilMs: sinceMs + againMs, index: seenIndex + 1 };
  }
  // The agent may be about to exit, and a check-and-set is safe to repeat.
  if (outcome.kind === 'failed' && outcome.action.kind === 'write_back') return null;
  const index = outcome.kind === 'done' ? writtenIndex(outcome.done.result) : null;
  // The blocking query often returns a write before the write itself is answered. Without a newer read, a lower index proves
  // nothing: the value may have been there already, or Consul lost its data and counts anew.
  if (index !== null && index <= seenIndex && isReadSince(view, outcome.startedAtMs)) return null;
  return { sinceMs, untilMs: sinceMs + confirmationMs, index };
}

function isReadSince({ consul: { contact } }: View, atMs: number): boolean {
  return contact.kind === 'good' && contact.atMs >= atMs;
}

/** The Raft index of a write to Consul; null = the result contains none. */
function writtenIndex(result: unknown): number | null {
  if (typeof result !== 'object' || result === null || !('modifyIndex' in result)) return null;
  return typeof result.modifyIndex === 'number' && result.modifyIndex > 0 ? result.modifyIndex : null;
}

function good(nowMs: number): Contact {
  return { kind: 'good', atMs: nowMs };
}

function broken(before: Contact, nowMs: number, why: string): Contact {
  return { kind: 'broken', sinceMs: before.kind === 'broken' ? before.sinceMs : nowMs, why };
}

function filtered<K, V>(map: ReadonlyMap<K, V>, keep: (value: V) => boolean): ReadonlyMap<K, V> {
  return new Map([...map].filter(([, value]) => keep(value)));
}
