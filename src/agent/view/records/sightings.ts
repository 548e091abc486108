import { isRunningPrimary } from '../../../cluster/members.ts';
import { type ClusterKeys, leaderName } from '../../../domain/cluster.ts';
import { isPast } from '../../../domain/lsn.ts';
import type { ChangeCause, Tenure } from '../../../domain/records.ts';
import type { ServerLook } from '../../../domain/server.ts';
import { closedBecause } from '../../../slots/view/positions.ts';
import { freshLook, holdsLeader } from '../../../turn/select.ts';
import { leadingTerm, usualLeaseMs } from '../../../turn/tenure.ts';
import type { View } from '../../../turn/view.ts';
import { type LifeSigns, type Outage, outageAfter, seemsToServe, type SeenLeader } from './outage.ts';

export type TenureId = Pick<Tenure, 'leader' | 'systemIdentifier' | 'timeline'>;

/** What an agent has observed of departures and leader changes. It is kept apart from the View, so that no decision can use it. */
export interface Witness {
  readonly view: View | null;
  /** When the keys were last known to be current. */
  readonly readAtWallMs: number;
  /** By name, when the member keys that have disappeared were last seen. */
  readonly lastSeen: ReadonlyMap<string, number>;
  readonly departureAtMs: number;
  readonly leader: SeenLeader | null;
  readonly signs: LifeSigns;
  readonly outage: Outage | null;
  /** This member's latest time as the primary: how it began, and why it ended. */
  readonly own: {
    readonly id: TenureId;
    readonly sinceWallMs: number;
    /** `account`: why its own previous tenure ended, if this member succeeded itself. */
    readonly after: { readonly former: string; readonly outage: Outage; readonly account: ChangeCause | null } | null;
    readonly endedBy: ChangeCause | null;
  } | null;
}

const noSigns: LifeSigns = { beatAtMs: null, walAtMs: null };

export const noWitness: Witness = {
  ...{ view: null, readAtWallMs: 0, lastSeen: new Map(), departureAtMs: -Infinity },
  ...{ leader: null, signs: noSigns, outage: null, own: null },
};

/** A leader publishes its last position shortly after its server has stopped. */
const lastStatusMs = 5_000;

/** The witness after one more view. It must see every view of one agent, in order. */
export function witnessAfter(before: Witness, view: View): Witness {
  const { keys, contact } = view.consul;
  if (keys === null) return { ...before, view };
  const next = withLeader({ ...before, ...departuresIn(before, view, keys), signs: signsIn(before, view) }, view, keys);
  return { ...next, view, readAtWallMs: contact.kind === 'good' ? view.nowWallMs : before.readAtWallMs };
}

/** The look at this member's server if it is the leader's and accepts writes. */
export function servingLook(view: View): ServerLook | null {
  const leads = view.self.ha === 'manage' ? leadingTerm(view) !== null : holdsLeader(view);
  return leads ? writableLook(view) : null;
}

function writableLook(view: View): ServerLook | null {
  const look = freshLook(view.local);
  return look?.role === 'primary' && closedBecause(view) === null ? look : null;
}

export function isSameTenure(a: TenureId, b: TenureId | undefined): boolean {
  return a.leader === b?.leader && a.systemIdentifier === b.systemIdentifier && a.timeline === b.timeline;
}

function departuresIn(before: Witness, view: View, keys: ClusterKeys): Pick<Witness, 'lastSeen' | 'departureAtMs'> {
  const { lastSeen, departureAtMs, readAtWallMs, leader, signs } = before;
  const earlier = before.view?.consul.keys ?? keys;
  if (earlier === keys) return { lastSeen, departureAtMs };
  const left = [...earlier.members.keys()].filter((name) => !keys.members.has(name));
  const stillGone = [...lastSeen].filter(([name]) => !keys.members.has(name) && keys.roster?.value?.has(name) === true);
  // A member key outlives its agent by up to `ttl`. The leader's heartbeat does not.
  const beatAtWallMs = signs.beatAtMs === null ? Infinity : view.nowWallMs - view.nowMs + signs.beatAtMs;
  const seenAt = (name: string): number =>
    Math.round(Math.min(readAtWallMs, name === leader?.name ? beatAtWallMs : Infinity));
  return {
    lastSeen: new Map([...stillGone, ...left.map((name) => [name, seenAt(name)] as const)]),
    departureAtMs: left.length === 0 ? departureAtMs : view.nowMs,
  };
}

function signsIn({ view: before, signs }: Witness, { consul: { keys }, local, nowMs }: View): LifeSigns {
  if (before?.consul.keys == null) return signs;
  const hasBeaten = keys?.beat?.modifyIndex !== before.consul.keys.beat?.modifyIndex;
  const [had, has] = [before.local.look?.receivedLsn ?? null, local.look?.receivedLsn ?? null];
  const hasReceived = had !== null && has !== null && has > had && local.look?.role === 'standby';
  return {
    // Only the extended lease has regular heartbeats.
    beatAtMs: keys?.lease?.value?.state === 'basic' ? null : hasBeaten ? nowMs : signs.beatAtMs,
    // It can have arrived at any time since the previous poll.
    walAtMs: hasReceived ? before.local.lookedAtMs : signs.walAtMs,
  };
}

function withLeader(witness: Witness, view: View, keys: ClusterKeys): Witness {
  const { name } = view.self;
  const term = keys.leader?.modifyIndex ?? witness.leader?.term ?? 0;
  const look = servingLook(view);
  if (look !== null) return { ...witness, leader: { name, term }, outage: null, own: ownTenure(witness, view, look) };
  const other = leaderName(keys);
  if (other !== null && other !== name && hasRecovered(witness, view, keys, other)) {
    const signs = other === witness.leader?.name ? witness.signs : noSigns;
    return { ...witness, leader: { name: other, term }, signs, outage: null, own: withAccount(witness, view) };
  }
  const { leader: former, signs } = witness;
  if (former === null) return witness;
  const seen = outageAfter(witness.outage, view, keys, { former, signs });
  // With `ha: observe` the new primary accepts writes before it gets the leader key.
  const hasEnded = seen.endedAtMs === null && former.name !== name && writableLook(view) !== null;
  const outage = hasEnded ? { ...seen, endedAtMs: view.nowMs } : seen;
  return { ...witness, outage, own: withAccount({ ...witness, outage }, view) };
}

/** Whether another member serves as the leader, even if this standby does not stream from it. */
function hasRecovered({ leader, outage, view: before }: Witness, view: View, keys: ClusterKeys, name: string): boolean {
  if (seemsToServe(view, keys, name)) return true;
  if (!isRunningPrimary(keys.members.get(name)?.value ?? null)) return false;
  if (leader?.name !== name) return true;
  const optime = keys.status?.value?.optime;
  // A leader that has published its first position has written too.
  const earlier = before?.consul.keys?.status?.value?.optime ?? 0n;
  const hasWritten = isPast(optime, earlier);
  return hasWritten && outage !== null && view.nowMs - outage.sinceMs > lastStatusMs;
}

function ownTenure({ own, leader, outage }: Witness, view: View, look: ServerLook): Witness['own'] {
  const id = { leader: view.self.name, systemIdentifier: look.systemIdentifier, timeline: look.timeline };
  if (own !== null && isSameTenure(id, own.id)) return own.endedBy === null ? own : { ...own, endedBy: null };
  const endedAtMs = outage?.endedAtMs ?? view.nowMs;
  const account = leader?.name === id.leader && own?.endedBy !== 'unknown' ? (own?.endedBy ?? null) : null;
  const after =
    leader === null || outage === null ? null : { former: leader.name, outage: { ...outage, endedAtMs }, account };
  return { id, sinceWallMs: Math.round(view.nowWallMs - view.nowMs + endedAtMs), after, endedBy: null };
}

/** The first cause counts: a fence, for example, also looks like a crash afterwards. */
function withAccount({ own, leader, outage, view: before }: Witness, view: View): Witness['own'] {
  if (own?.endedBy !== null || leader?.name !== view.self.name || before === null) return own;
  const endedBy = outage?.asked?.isFirst === true ? 'unknown' : ownCause(before, view, leader.term);
  return endedBy === null ? own : { ...own, endedBy };
}

/**
 * Why this member's server stopped serving in `term`, by what only its own agent sees. Null = nothing shows it yet; `unknown` =
 * nothing will. `before`: the previous view.
 */
function ownCause(before: View, view: View, term: number): ChangeCause | null {
  const { disk, trouble, health } = view.local;
  if (view.self.ha !== 'manage') {
    if (trouble === 'not_running' || health.probe?.processes === 'orphans') return 'server_down';
    return trouble === 'stopping' ? 'server_stopped' : null;
  }
  const { deposed, gaveUp } = view.memory.lead;
  if (gaveUp?.term === term) return 'server_fault';
  if (deposed?.term === term && deposed.why !== 'released') {
    // An agent that was suspended loses its lease although Consul was reachable.
    const wasSuspended = view.nowMs - before.nowMs >= usualLeaseMs(view) / 2;
    return deposed.why === 'key' || wasSuspended ? 'unknown' : 'consul_lost';
  }
  if (disk?.kind !== 'cluster') return null;
  return disk.control.state === 'shut down' ? 'server_stopped' : 'server_crash';
}
