import { leaderName } from '../../domain/cluster.ts';
import type { Upstream } from '../../domain/lead.ts';
import type { DataSource } from '../../domain/source.ts';
import { remoteUpstream, standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import type { View } from '../../turn/view.ts';
import { isRunning, upstreamAt } from './upstream.ts';

/** A server to copy from, and its connection URL. */
export interface Source {
  readonly source: DataSource;
  readonly url: string;
}

/** The leader's server; null = it does not run yet, or not as a primary. */
export function leaderSource(view: View): Source | null {
  const { keys } = view.consul;
  const leader = keys === null ? null : leaderName(keys);
  if (leader === null || leader === view.self.name || !isRunning(view.consul, leader)) return null;
  const role = keys?.members.get(leader)?.value?.role ?? null;
  const isLeading = role === 'primary' || (standbyClusterOf(view) !== null && role === 'standby_leader');
  return isLeading ? sourceAt(view, leader) : null;
}

/** The remote primary of a standby cluster; null = there is none, or its host is not known. */
export function remoteSource(view: View): Source | null {
  const source = remoteUpstream(view);
  if (source === null) return null;
  return { source: identified(view, source), url: `postgres://${hostIn(source.host)}:${source.port}/postgres` };
}

/**
 * The server to copy from: a running standby tagged `clonefrom`, which spares the leader, otherwise the leader. Null = none yet.
 * Servers at this member's own site come first.
 */
export function cloneSource(view: View): Source | null {
  const leader = leaderSource(view);
  if (leader === null || view.memory.requests.reinitialize?.fromLeader === true) return leader;
  const offered = [...(view.consul.keys?.members ?? [])].flatMap(([name, { value }]): readonly Source[] => {
    const isOffered = value?.tags.clonefrom === true && value.role === 'replica';
    const source = isOffered && name !== view.self.name && isRunning(view.consul, name) ? sourceAt(view, name) : null;
    return source === null ? [] : [source];
  });
  const sources = [...offered, leader];
  return sources.find(({ source }) => isOfOwnSite(view, source.member)) ?? sources[0] ?? leader;
}

function isOfOwnSite({ self, consul: { keys } }: View, member: string): boolean {
  return self.site !== null && keys?.members.get(member)?.value?.site === self.site;
}

function hostIn(host: string): string {
  return host.includes(':') ? `[${host}]` : encodeURIComponent(host);
}

function sourceAt(view: View, member: string): Source | null {
  const source = upstreamAt(view, member);
  const url = view.consul.keys?.members.get(member)?.value?.connUrl ?? null;
  return source === null || url === null ? null : { source: identified(view, source), url };
}

/** An address proves nothing, so whoever uses the source compares the server that answers with this. */
function identified(view: View, source: Upstream): DataSource {
  const { keys } = view.consul;
  if (keys === null) return source;
  const leader = keys.members.get(leaderName(keys) ?? '')?.value;
  const systemIdentifier = keys.initialize?.value ?? '';
  if (systemIdentifier === '') return source;
  const isPrimary = leader?.role === 'primary' && standbyClusterOf(view) === null;
  return { ...source, expected: { systemIdentifier, primaryTimeline: isPrimary ? leader.timeline : null } };
}
