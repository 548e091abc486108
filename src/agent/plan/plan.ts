import { equal } from '../../base/equal.ts';
import { onceForInputs } from '../../base/once.ts';
import { laneOf } from '../../domain/action-table.ts';
import { type Action, type ActionKind, keyOf } from '../../domain/action.ts';
import type { Member } from '../../domain/cluster.ts';
import type { Problem } from '../../domain/problem.ts';
import { planEviction, planLease } from '../../manage/plan/extended-lease.ts';
import { planFailsafe } from '../../manage/plan/failsafe.ts';
import { planLead } from '../../manage/plan/lead.ts';
import { planSavedConfig, planScopeRecord } from '../../manage/plan/saved-config.ts';
import { planServer } from '../../manage/plan/server.ts';
import { isHandingOver } from '../../manage/plan/switchover.ts';
import { planCatchUp } from '../../slots/plan/catch-up.ts';
import { giveTurn, isDownForCopy, isStartedByCopy, keepTurn } from '../../slots/plan/copy.ts';
import { planFeedback } from '../../slots/plan/feedback.ts';
import { planIdleSlots } from '../../slots/plan/idle-slots.ts';
import { planAgainstIdleTimeout } from '../../slots/plan/idle-timeout.ts';
import { planLeadership, severalPrimaries } from '../../slots/plan/leader-key.ts';
import { mayStart } from '../../slots/plan/may-start.ts';
import { planNativePrimary } from '../../slots/plan/native-primary.ts';
import { planNative } from '../../slots/plan/native.ts';
import { planForgottenXmin, planPhysicalAdvances, planStandbyPhysicalSlots } from '../../slots/plan/physical-slots.ts';
import { planPositions } from '../../slots/plan/positions.ts';
import { planPrimarySlots } from '../../slots/plan/primary-slots.ts';
import { planSnapshots } from '../../slots/plan/snapshots.ts';
import { planStandbyGate } from '../../slots/plan/standby-gate.ts';
import { planStandbySlots } from '../../slots/plan/standby-slots.ts';
import { planTableSyncs } from '../../slots/plan/table-syncs.ts';
import { planWalReserve } from '../../slots/plan/wal-reserve.ts';
import { isSlotMove } from '../../slots/view/advances.ts';
import type { Alarm } from '../../turn/alarm.ts';
import { act, type Hold, hold, type Intent } from '../../turn/intent.ts';
import { refusalOf, untouchableBecause } from '../../turn/refusal.ts';
import { holdsLeader } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { nextAlarm } from './alarm.ts';
import { withJointWrite } from './joint-write.ts';
import { type LookAgain, lookAgain } from './pace.ts';
import { problemsOf } from './problems.ts';
import { planMember, planPublications, wantedMember } from './publish.ts';
import { isInRound, standsDespiteAdvances } from './rounds.ts';
import { planService } from './service.ts';

/** What follows from one View: what to do now, what waits and why, and what to report. */
export interface Plan {
  readonly actions: readonly Action[];
  readonly holds: readonly Hold[];
  readonly problems: readonly Problem[];
  /** What this member's key should say. */
  readonly member: Member;
  /** What the next View remembers as `alarm`. */
  readonly alarm?: Alarm;
  /** Whether every wanted action has begun or has a hold that explains the delay; false = one waits for another to end. */
  readonly isComplete: boolean;
  readonly lookAgain: LookAgain;
  /** How long the plan stays valid while nothing new is learnt. */
  readonly standsForMs: number;
}

/** A View and its Plan. All reports are made from Turns. */
export interface Turn {
  readonly view: View;
  readonly plan: Plan;
}

/**
 * What to do now, planned from the newest View alone. Every action is one small step, after which the next View decides again.
 * Pure: the same View gives the same Plan.
 */
export function plan(view: View): Plan {
  const problems = problemsOf(view);
  const member = wantedMember(view, [...new Set(problems.map((problem) => problem.code))].sort());
  const alarm = nextAlarm(view, problems);
  const local = planLocal(view);
  const intents: readonly Intent[] = [
    ...planRole(view),
    ...planMember(view, member),
    ...planPublications(view),
    ...planService(view, problems, alarm),
    ...planInterruptedCopy(view),
    ...local,
    ...planTurn(view, local),
    ...planLedger(view),
    ...(view.self.ha === 'manage' ? [...planSavedConfig(view), ...planScopeRecord(view)] : []),
  ];
  const begun = passed(view, intents);
  const stands = standsDespiteAdvances(view, begun.actions, begun.holds);
  const planned = { ...begun, problems, member, lookAgain: lookAgain(view, stands), standsForMs: stands };
  return alarm === undefined ? planned : { ...planned, alarm };
}

/** Plans who leads, and what the server must do for it. */
function planRole(view: View): readonly Intent[] {
  return view.self.ha === 'manage'
    ? [...planFailsafe(view), ...planLead(view), ...planLease(view), ...planEviction(view), ...planServer(view)]
    : [...(maySkipWal(view) ? planPositions(view) : []), ...planLeadership(view)];
}

/** The key of a dead primary lasts as long as its session. Meanwhile its consumers would miss what clients write on its successor. */
function maySkipWal(view: View): boolean {
  return refusalOf(view) === null && (view.memory.promotion !== null || severalPrimaries(view) === null);
}

/** What to change on this server; nothing if slotkeeper can't work with it (S7). */
function planLocal(view: View): readonly Intent[] {
  const isManaged = view.self.ha === 'manage' && refusalOf(view) === null;
  const why = untouchableBecause(view);
  // In a cluster that slotkeeper has just taken over, members stream before `wal_level` has changed, so they need their physical
  // slots.
  const isOpen = isManaged && !isHandingOver(view);
  if (why !== null) return [hold('server', why), ...(isOpen ? [...planPrimarySlots(view), ...planPhysical(view)] : [])];
  // Any other action now would delay the hand-over, or fill the gate again.
  if (view.self.ha === 'manage' && isHandingOver(view)) return [hold('slots', { code: 'handed_over' })];
  return [
    // The gate comes first among changes of settings: a list that names a dead standby stops every consumer.
    ...planStandbyGate(view),
    ...planFeedback(view),
    ...planWalReserve(view),
    ...planNative(view),
    ...planPrimarySlots(view),
    ...planNativePrimary(view),
    ...planIdleSlots(view),
    ...planSnapshots(view),
    // This comes before the ordinary advances, which use the same lanes.
    ...planCatchUp(view),
    ...planStandbySlots(view),
    ...planTableSyncs(view),
    ...planPhysical(view),
    // Last, because moving a slot also counts as using it.
    ...planAgainstIdleTimeout(view),
  ];
}

/** Physical slots of standbys. On a primary, `planPrimarySlots` creates them together with the logical ones. */
function planPhysical(view: View): readonly Intent[] {
  return [...planStandbyPhysicalSlots(view), ...planForgottenXmin(view), ...planPhysicalAdvances(view)];
}

/** An earlier run of the agent stopped the server for a copy and died. This run starts the server again. */
function planInterruptedCopy(view: View): readonly Intent[] {
  const { local } = view;
  if (local.contact.kind === 'good' || !isStartedByCopy(view)) return [];
  return local.trouble === 'not_running' ? [act({ kind: 'start_after_copy' })] : [];
}

/** The restart turn is kept only for a copy that can be made now, and while the server is down for one. */
function planTurn(view: View, local: readonly Intent[]): readonly Intent[] {
  if (isDownForCopy(view.local)) return keepTurn(view);
  const isNeeded = local.some((intent) => intent.kind === 'act' && intent.action.kind === 'copy_slots');
  return isNeeded || view.running.has('server') ? [] : giveTurn(view);
}

const isSaved = onceForInputs(equal);

/**
 * Never during a copy: it saves the ledger itself when the slots are in place. An older ledger written over that one would lose
 * the proof that a copied slot can be decoded. Nor while a server is down that others start, because they may be replacing its data.
 */
function planLedger(view: View): readonly Intent[] {
  if (view.ledger === null || isSaved(view.ledger, view.savedLedger) || view.running.has('server')) return [];
  const { trouble } = view.local;
  const isDown = trouble === 'not_running' || trouble === 'starting';
  if (isDown && view.self.managed === null && !holdsLeader(view)) return [];
  return [act({ kind: 'save_ledger', ledger: view.ledger })];
}

/**
 * Actions on slots wait for a connection, and must not be outdated when they get one. Advances and copies of a template are
 * exempt: they share statements, which check their preconditions, and an old target is harmless.
 */
function mostOfOneKind(kind: ActionKind): number {
  // These take milliseconds each, less than the turns between two waves.
  return kind === 'create_logical_slot' ? 256 : 64;
}

/** More start only when this few still run. Replaced one by one, they would not form batches, and each would take its own turns. */
const nextWaveAt = 16;

/** The actions that may start now, one per lane except the leader's (C2), and the holds of those that may not. */
function passed(view: View, intents: readonly Intent[]): Pick<Plan, 'actions' | 'holds' | 'isComplete'> {
  const actions = new Map<string, Action>();
  const holds: Hold[] = [];
  let isComplete = true;
  const room = new Map<ActionKind, number>();
  for (const [kind, { length }] of Map.groupBy(view.running.values(), ({ action }) => action.kind))
    room.set(kind, length > nextWaveAt ? 0 : mostOfOneKind(kind) - length);
  const mayAdvance = !isInRound(view);
  const admit = (action: Action): boolean => {
    if (action.kind === 'advance_logical_slot') return mayAdvance || action.catchUp !== undefined;
    const left = room.get(action.kind) ?? mostOfOneKind(action.kind);
    room.set(action.kind, left - 1);
    return left > 0 || isSlotMove(action);
  };
  for (const intent of intents) {
    if (intent.kind === 'hold') {
      holds.push(intent.hold);
      continue;
    }
    const answer = mayStart(view, intent.action);
    // Several parts of the plan change settings. The first one gets the lane, and the next turn plans the others again.
    const lane = laneOf(intent.action);
    const place = lane === 'consul:leader' ? keyOf(intent.action) : lane;
    if (answer.kind === 'pass' && !actions.has(place) && admit(intent.action)) actions.set(place, intent.action);
    else isComplete = false;
    if (answer.kind === 'wait') holds.push({ subject: keyOf(intent.action).replaceAll('_', ' '), why: answer.why });
  }
  return { actions: withJointWrite(view, [...actions.values()]), holds, isComplete };
}
