import type { Plan, Turn } from '../../agent/plan/plan.ts';
import { equal } from '../../base/equal.ts';
import { traitsOf } from '../../domain/action-table.ts';
import { type ClusterKeys, type GateReport, leaderName } from '../../domain/cluster.ts';
import { isSameReason } from '../../domain/reason.ts';
import { versionText } from '../../domain/version.ts';
import { leadDeadlineMs } from '../../manage/view/write-guard.ts';
import { gateReport } from '../../slots/plan/standby-gate.ts';
import { saidHold } from '../../turn/intent.ts';
import { freshLook, isPaused, isUnconfirmed } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { Contact, SessionState, View } from '../../turn/view.ts';
import { isToldByLeader } from '../event/echo.ts';
import type { AgentEvent } from '../event/event.ts';
import { isSaidAgain, settledMs } from '../event/loudness.ts';
import { progressEvents } from '../words/operations.ts';
import { configChanges } from './config-changes.ts';
import { leaderEvents } from './leadership-events.ts';
import { slotEventsBetween } from './slot-events.ts';

/**
 * What is new from one turn to the next, derived from the two states alone, because what happened between them may be
 * lost. `previous` null = the agent has just started, so only problems are reported. Trouble that goes on is reported
 * again as it grows older (`isSaidAgain`).
 */
export function eventsBetween(previous: Turn | null, next: Turn, leaderAliveAtMs: number | null = null): AgentEvent[] {
  const before = previous?.view ?? null;
  return [
    ...consulEvents(before, next.view),
    ...sessionEvents(before, next.view.session),
    ...configEvents(before, next.view),
    ...configChangeEvents(before, next.view),
    ...synchronousModeEvents(before, next.view),
    ...leaderEvents(before, next.view, leaderAliveAtMs),
    ...clusterEvents(before?.consul.keys ?? null, next.view),
    ...serverEvents(before, next.view),
    ...checkEvents(before, next.view),
    ...progressEvents(before, next.view),
    ...slotEventsBetween(before, next.view),
    ...gateEventsBetween(before, next.view),
    ...holdEvents(previous?.plan ?? null, next.plan),
  ];
}

function consulEvents(before: View | null, next: View): AgentEvent[] {
  const change = contactChange(before, next, (view) => view.consul.contact);
  if (change === null) return [];
  return change.kind === 'broken'
    ? [{ kind: 'consul_unreachable', why: change.why, ageMs: change.ageMs, leadsForMs: leadsForMs(next) }]
    : [{ kind: 'consul_reachable', outageMs: change.outageMs }];
}

function leadsForMs(view: View): number | null {
  const term = view.self.ha === 'manage' ? leadingTerm(view) : null;
  const deadlineMs = term === null ? null : leadDeadlineMs(view, term);
  return deadlineMs === null ? null : Math.max(0, deadlineMs - view.nowMs);
}

function serverEvents(before: View | null, next: View): AgentEvent[] {
  const events: AgentEvent[] = [];
  const { trouble, look } = next.local;
  const change = contactChange(before, next, (view) => view.local.contact);
  // A managed server that was never seen running is about to be started.
  const isNew = next.self.ha === 'manage' && look === null && change?.kind === 'broken' && change.ageMs < settledMs;
  // If an action on the server fails, a problem already says why the server does not run.
  const isTold = [...next.failures.values()].some(({ attempt }) => traitsOf(attempt.kind).told === 'problem');
  const isOwn = isNew || isTold || isAtWork(next) || (before !== null && isAtWork(before));
  const isOtherTrouble = before?.local.contact.kind === 'broken' && before.local.trouble !== trouble;
  if (next.local.contact.kind === 'broken' && (change !== null || isOtherTrouble)) {
    const { why, sinceMs } = next.local.contact;
    // In a pause operators stop servers themselves.
    const isOurs = next.self.ha === 'manage' && !isPaused(next);
    const isUnexpected = trouble === 'not_running' && isOurs && !isOwn && freshLook((before ?? next).local) !== null;
    events.push({ kind: 'server_unreachable', trouble, why, ageMs: next.nowMs - sinceMs, isOwn, isUnexpected });
  }
  const complaint = complaintOf(next);
  if (complaint !== null && complaint !== complaintOf(before)) events.push({ kind: 'server_exited', why: complaint });
  if (change?.kind === 'good' && look !== null) {
    const { role, versionNum } = look;
    const isFirst = (before?.local.look ?? null) === null;
    const version = versionText(versionNum);
    events.push({ kind: 'server_reachable', outageMs: change.outageMs, version, role, isFirst, isOwn });
  }
  const from = before?.local.look?.role ?? null;
  const to = freshLook(next.local)?.role ?? null;
  if (to !== null && from !== to) {
    events.push({ kind: 'role_changed', from, to, timeline: look?.timeline ?? 0, isOwn });
  }
  return events;
}

function checkEvents(before: View | null, next: View): AgentEvent[] {
  const known = before?.local.look?.unmadeChecks ?? [];
  return (next.local.look?.unmadeChecks ?? [])
    .filter(
      ({ subject, cause }) =>
        cause === 'not_possible' && !known.some((was) => was.subject === subject && was.cause === cause),
    )
    .map(({ subject, why }) => ({ kind: 'not_checked', subject, why }));
}

function complaintOf(view: View | null): string | null {
  const disk = view?.local.disk;
  return disk?.kind === 'cluster' ? (disk.complaint ?? null) : null;
}

/** Whether slotkeeper stops or starts the server, or has just done so, which explains what it sees. */
function isAtWork(view: View): boolean {
  const lanes = ['server', 'fence'] as const;
  return lanes.some((lane) => view.running.has(lane) || isUnconfirmed(view, lane));
}

type ContactChange =
  | { readonly kind: 'good'; readonly outageMs: number | null }
  | { readonly kind: 'broken'; readonly ageMs: number; readonly why: string };

function contactChange(before: View | null, next: View, of: (view: View) => Contact): ContactChange | null {
  const [was, is] = [before === null ? null : of(before), of(next)];
  if (is.kind === 'never' || (is.kind === 'good' && was?.kind === 'good')) return null;
  if (is.kind === 'good') return { kind: 'good', outageMs: was?.kind === 'broken' ? next.nowMs - was.sinceMs : null };
  const ageMs = next.nowMs - is.sinceMs;
  const goesOn = before !== null && was?.kind === 'broken';
  return goesOn && !isSaidAgain(before.nowMs - is.sinceMs, ageMs) ? null : { kind: 'broken', ageMs, why: is.why };
}

function sessionEvents(before: View | null, session: SessionState): AgentEvent[] {
  const events: AgentEvent[] = [];
  const was = before?.session.kind === 'held' ? before.session : null;
  const isSame = was !== null && session.kind === 'held' && session.id === was.id;
  if (was !== null && !isSame) {
    const why = session.kind === 'none' ? session.why : 'another one was created';
    events.push({ kind: 'session_lost', session: was.id, why });
  }
  if (session.kind === 'held') {
    const { id, ttlSeconds, clampedFrom } = session;
    if (!isSame) events.push({ kind: 'session_acquired', session: id, ttlSeconds });
    // A clamp is a fact about Consul's configuration: no news when one session takes the place of another.
    if (clampedFrom !== null && clampedFrom !== was?.clampedFrom) {
      events.push({ kind: 'session_clamped', wantedSeconds: clampedFrom, ttlSeconds });
    }
  }
  return events;
}

function configEvents(before: View | null, next: View): AgentEvent[] {
  const [was, is] = [before?.consul.keys?.config ?? null, next.consul.keys?.config ?? null];
  const isEcho = isToldByLeader(next);
  if (is === null) return was === null || next.consul.keys === null ? [] : [{ kind: 'config_removed', isEcho }];
  if (is.modifyIndex === was?.modifyIndex) return [];
  const { modifyIndex: index, value, problem } = is;
  return value === null
    ? [{ kind: 'config_refused', index, why: problem ?? 'it cannot be read' }]
    : [{ kind: 'config_accepted', index, adjusted: problem, isFirst: was === null, isEcho }];
}

function configChangeEvents(before: View | null, next: View): AgentEvent[] {
  const changes = before === null ? [] : configChanges(before, next);
  return changes.length === 0 ? [] : [{ kind: 'config_changed', changes, isEcho: isToldByLeader(next) }];
}

/** Compares the values in force, because omitting the setting also switches it off. */
function synchronousModeEvents(before: View | null, next: View): AgentEvent[] {
  const isSwitchedOff = before?.config?.lead.synchronousMode === true && next.config?.lead.synchronousMode === false;
  return isSwitchedOff ? [{ kind: 'synchronous_mode_off', isEcho: isToldByLeader(next) }] : [];
}

function clusterEvents(before: ClusterKeys | null, view: View): AgentEvent[] {
  const { keys: next } = view.consul;
  if (next === null || before === null) return [];
  // While nobody leads, that is reported instead.
  const isEcho = isToldByLeader(view) || leaderName(next) === null;
  const of = (keys: ClusterKeys, others: ClusterKeys): readonly string[] =>
    [...keys.members.keys()].filter((member) => !others.members.has(member));
  return [
    ...of(next, before).map((member): AgentEvent => ({ kind: 'member_joined', member, isEcho })),
    ...of(before, next).map((member): AgentEvent => ({ kind: 'member_left', member, isEcho })),
  ];
}

function holdEvents(before: Plan | null, next: Plan): AgentEvent[] {
  if (before?.holds === next.holds) return [];
  const was = new Map(before?.holds.map((hold) => [hold.subject, hold.why]));
  const is = new Map(next.holds.map((hold) => [hold.subject, hold]));
  const held = [...is.values()].filter(({ subject, why }) => !isSameReason(why, was.get(subject) ?? null));
  const released = [...was.keys()].filter((subject) => !is.has(subject));
  return [
    ...held.map((hold): AgentEvent => ({ kind: 'held', ...saidHold(hold) })),
    ...released.map((subject): AgentEvent => ({ kind: 'released', subject })),
  ];
}

/** A change of the slots that consumers of this primary wait for. */
function gateEventsBetween(before: View | null, next: View): AgentEvent[] {
  if (before === null) return [];
  const [was, is] = [gateReport(before), gateReport(next)];
  const [from, to] = [slotsOf(was), slotsOf(is)];
  return equal(from, to) ? [] : [{ kind: 'gate_changed', from, to, leftOut: is?.leftOut ?? new Map() }];
}

/** Null = there is no gate, or nothing that would enforce one. */
function slotsOf(report: GateReport | null): readonly string[] | null {
  return report === null || report.enforcedBy === null ? null : report.slots;
}
