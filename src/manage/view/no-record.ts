// An empty Consul is not permission to lead (L2.3). It may be a new one, or the wrong one, and a primary may run elsewhere.

import { compareData } from '../../cluster/election.ts';
import { walEndInRace } from '../../cluster/quorum.ts';
import { replacedBecause, synchronyIn } from '../../cluster/sync.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { Led } from '../../domain/disk.ts';
import type { WalEnd } from '../../domain/lead.ts';
import type { ReasonOf } from '../../domain/reason.ts';
import { furthestOf, senderOf, type ServerLook } from '../../domain/server.ts';
import { answeringServer } from '../../turn/health.ts';
import type { DataMemory } from '../../turn/lead-state.ts';
import { configOf, freshLook, isManualFailover, isPaused, ownUpstream, sessionId } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** A Patroni or an observing agent lists no term. Its keys count only for an agent that has seen it lead. */
export function hasLeaderRecord({ consul: { keys }, memory }: View): boolean {
  if (keys === null) return false;
  if (leaderName(keys) !== null || keys.terms?.value?.[0] !== undefined) return true;
  return memory.lead.lastLeader !== null && (keys.status ?? keys.optimeLeader) !== null;
}

/** Why this standby needs an operator's failover while Consul has no record of a leader; null = it does not. */
export function unrecordedBecause(view: View): ReasonOf<'no_leader_record' | 'not_taken_over'> | null {
  const look = freshLook(view.local);
  if (look?.role !== 'standby' || hasLeaderRecord(view)) return null;
  const rivals = look.receiver?.status === 'streaming' ? null : (heirsOfData(view, look) ?? strictRivals(view, look));
  if (rivals === null) {
    const sender = ownUpstream(view) === null ? senderOf(look) : null;
    if (sender === null) return { code: 'no_leader_record', members: [] };
    return { code: 'not_taken_over', source: `${sender.host}:${sender.port}` };
  }
  const members = mayHaveNewerData(view, look, rivals);
  return members.length === 0 ? null : { code: 'no_leader_record', members };
}

/**
 * Why a running primary does not take the key yet; null = it does. Heirs that are not in this Consul may be in the one that granted
 * its lease, and elect a successor when that ends. In a pause they do not. Only the session of that lease shows that this is the
 * same Consul: another one would refuse it.
 */
export function heirsAwaitedBecause(view: View): ReasonOf<'heirs_absent'> | null {
  const { guard, data } = view.memory.lead;
  const led = lastLed(data);
  const isSameConsul = guard?.session === sessionId(view.session);
  if (led === undefined || isSameConsul || hasLeaderRecord(view) || isPaused(view) || isManualFailover(view))
    return null;
  const members = led.heirs.filter((name) => view.consul.keys?.members.get(name)?.session == null);
  const isSince = (answeringServer(view.local)?.timeline ?? 0) > led.timeline;
  return members.length === 0 || isSince ? null : { code: 'heirs_absent', members };
}

function lastLed({ recordedLed, writtenUnder }: DataMemory): Led | undefined {
  return recordedLed ?? (writtenUnder?.isCopied === true ? undefined : writtenUnder?.led);
}

/** The members that may have led after this data; null = it did not last run as the primary, as far as is known. */
function heirsOfData({ memory }: View, { timeline }: ServerLook): readonly string[] | null {
  const { writtenUnder, isUnled, wasStoppedPrimary, ledUnder } = memory.lead.data;
  // Data that has followed a successor is on a later timeline.
  const led = lastLed(memory.lead.data);
  if (led !== undefined) return led.timeline === timeline ? led.heirs : null;
  const isNew = writtenUnder === null && ledUnder === null;
  return isUnled || (isNew && wasStoppedPrimary === true) ? [] : null;
}

/**
 * The other members that this running agent remembers; null = its memory does not help. It may have been cut off, and have missed
 * changes of the key `sync` and of the mode. So the former leader must be heard too, and no standby may have lost its data.
 */
function strictRivals(view: View, look: ServerLook): readonly string[] | null {
  const [keys, config, { name }] = [view.memory.lead.lastRecord?.keys, configOf(view), view.self];
  if (keys === undefined || config?.lead.synchronousModeStrict !== true) return null;
  const synchrony = synchronyIn(keys, config);
  const hasLostData = (member: string): boolean => {
    const extras = view.consul.keys?.members.get(member)?.value?.extras;
    const [id, position] = member === name ? [look.dataId, furthestOf(look)] : [extras?.dataId, extras?.bid?.position];
    const found = { id: id ?? null, position: position ?? null };
    return extras?.bid?.unfitCode === 'no_data' || replacedBecause(keys, member, found) !== null;
  };
  if (!('standbys' in synchrony) || synchrony.standbys.length === 0) return null;
  const known = new Set([...keys.members.keys(), ...(keys.roster?.value?.keys() ?? []), ...synchrony.standbys]);
  const { leader } = synchrony;
  if ([...known].some((member) => member !== leader && hasLostData(member))) return null;
  // Its standbys have every commit that it has lost.
  const isLeaderEmpty = view.consul.keys?.members.get(leader)?.value?.extras?.bid?.unfitCode === 'no_data';
  return [...known.add(leader)].filter((member) => member !== name && !(member === leader && isLeaderEmpty));
}

/**
 * The rivals that have not shown where their WAL ends, and any member that has shown more; sorted. One that has lost its data has
 * shown nothing: it may have led, with standbys that this data has never heard of.
 */
function mayHaveNewerData(view: View, look: ServerLook, rivals: readonly string[]): readonly string[] {
  const own: WalEnd = { timeline: look.timeline, position: furthestOf(look) ?? 0n };
  const unheard = new Set(rivals);
  for (const [name, { session, value }] of view.consul.keys?.members ?? []) {
    if (name === view.self.name || session === null || value?.extras == null) continue;
    const { bid, systemIdentifier } = value.extras;
    const end = walEndInRace(value);
    if ((systemIdentifier ?? look.systemIdentifier) !== look.systemIdentifier) continue;
    if (end !== null && end.position > 0n && compareData(end, own) <= 0) unheard.delete(name);
    else if (bid !== null && compareData(bid, own) > 0) unheard.add(name);
  }
  return [...unheard].sort();
}
