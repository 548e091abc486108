import { standbysUnder, syncLeaderIn } from '../../cluster/sync.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { type Reason, type ReasonCode, sentenceOf } from '../../domain/reason.ts';
import { readTimestamp } from '../../domain/timestamp.ts';
import { leadershipOf } from '../../manage/plan/states.ts';
import { isEvicted } from '../../manage/view/seen-lease.ts';
import { answeringServer } from '../../turn/health.ts';
import { configOf, isPaused } from '../../turn/select.ts';
import { usualLeaseMs } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import type { AgentEvent, LeadershipChange } from '../event/event.ts';

/**
 * Who leads now, who did, and what is waited for. With `ha: observe` the leader key only follows the primary. `aliveAtMs`: when
 * the former leader was last known to be alive.
 */
export function leaderEvents(before: View | null, next: View, aliveAtMs: number | null = null): AgentEvent[] {
  const nameIn = ({ consul: { keys } }: View): string | null => (keys === null ? null : leaderName(keys));
  const leader = nameIn(next);
  const former = before === null ? null : nameIn(before);
  const changes =
    next.consul.keys === null || former === leader
      ? []
      : [{ kind: 'leader_changed' as const, from: former, to: leader }];
  if (next.self.ha !== 'manage') return changes;
  // People read of it in `leadership_changed`.
  const echoes = changes.map((change) => ({ ...change, isEcho: true }));
  const [from, to] = [before === null ? 'unknown' : leadershipOf(before), leadershipOf(next)];
  const fenced = before === null ? [] : fenceEvents(before, next);
  return from === to
    ? [...fenced, ...echoes]
    : [
        { kind: 'leadership_changed', from, to, leader, ...circumstances(before ?? next, next, aliveAtMs) },
        ...fenced,
        ...echoes,
      ];
}

/** Why an agent stops its primary although no operator asked for it. */
const fences: ReadonlySet<ReasonCode> = new Set<ReasonCode>([
  'lease_over',
  'session_gone',
  'writes_without_lease',
  'other_leads',
  'gives_up',
]);

/** Reported when the stop begins, and once: a failed stop is repeated, and a slow one is followed by an immediate one. */
function fenceEvents(before: View, next: View): AgentEvent[] {
  const why = fenceIn(next);
  const isNew = fenceIn(before) === null && !next.failures.has('stop_server');
  const wasPrimary = (answeringServer(next.local) ?? next.local.look)?.role === 'primary';
  if (why === null || !isNew || !wasPrimary) return [];
  return [{ kind: 'primary_fenced', code: why.code, why: sentenceOf(why) }];
}

function fenceIn({ running }: View): Reason | null {
  for (const lane of ['fence', 'server'] as const) {
    const action = running.get(lane)?.action;
    if (action?.kind === 'stop_server' && fences.has(action.why.code)) return action.why;
  }
  return null;
}

type Circumstances = Omit<LeadershipChange, 'from' | 'to' | 'leader'>;

function circumstances({ memory, consul: before }: View, next: View, aliveAtMs: number | null): Circumstances {
  const { self, consul, nowMs } = next;
  // An agent that was started while nobody led knows the last leader from the list of terms.
  const former = memory.lead.lastLeader?.name ?? before.keys?.terms?.value?.at(-1)?.leader ?? null;
  const others = consul.keys === null ? [] : presentMembers(consul.keys).filter((name) => name !== former);
  const asked = askedMs(next, former);
  const named = asked === null ? null : (consul.keys?.failover?.value?.candidate ?? null);
  return {
    former,
    isFormerHere: former !== null && consul.keys?.members.get(former)?.session != null,
    deposedBy: next.memory.lead.deposed?.why ?? null,
    silentMs: aliveAtMs === null ? null : nowMs - aliveAtMs,
    askedMs: asked,
    candidates: named !== null ? [named] : consul.keys === null ? [] : candidates(next, consul.keys, others),
    keyDelayMs: isEvicted(next) ? 0 : usualLeaseMs(next),
    // Without a leader, the first of the remaining members reports it for all.
    isEcho: leadershipOf(next) === 'vacant' && others[0] !== self.name,
  };
}

function presentMembers({ members }: ClusterKeys): readonly string[] {
  return [...members].flatMap(([name, { session }]) => (session === null ? [] : [name])).sort();
}

function candidates(view: View, keys: ClusterKeys, others: readonly string[]): readonly string[] {
  if (isPaused(view)) return [];
  const synchronousMode = configOf(view)?.lead.synchronousMode !== false;
  const synchronous = synchronousMode ? standbysUnder(keys, syncLeaderIn(keys)) : others;
  const isOut = (name: string): boolean => keys.members.get(name)?.value?.tags.nofailover === true;
  return others.filter((name) => synchronous.includes(name) && !isOut(name));
}

/** How long ago that leader was due to hand over, as an operator asked; null = nobody has asked. */
function askedMs({ consul, memory, nowMs, nowWallMs }: View, leader: string | null): number | null {
  const request = consul.keys?.failover?.value ?? null;
  if (request === null || (request.leader !== null && request.leader !== leader)) return null;
  if (request.scheduledAt === null) return nowMs - (memory.lead.request?.sinceMs ?? nowMs);
  const dueWallMs = readTimestamp(request.scheduledAt)?.atWallMs ?? Infinity;
  return dueWallMs > nowWallMs ? null : nowWallMs - dueWallMs;
}
