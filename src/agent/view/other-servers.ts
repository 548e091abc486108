// While there is no leader, an agent asks the servers that have no agent whether they run. The ranking needs that to tell a
// stopped agent from a dead host (`cluster/ranking.ts`).

import { missingMembersIn } from '../../cluster/roster.ts';
import { leaderName } from '../../domain/cluster.ts';
import { type Heard, heardFrom, type StreamFrom } from '../../domain/server-evidence.ts';
import { senderOf } from '../../domain/server.ts';
import { isSameHost, parseUrl, type UrlAddress } from '../../domain/url.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { freshLook, ownUpstream } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

export interface OtherServer {
  /** The member's name, or the address of an upstream that is no known member. */
  readonly name: string;
  readonly address: UrlAddress;
  readonly isUpstream: boolean;
}

/** The roster can hold many members that have left for good. Those seen last are asked. */
const mostAsked = 8;
/** WAL that has arrived within this time shows that its sender runs. */
const arrivalCountsMs = 5_000;

export function serversToAsk(view: View): readonly OtherServer[] {
  const { keys } = view.consul;
  if (keys === null || leaderName(keys) !== null || standbyClusterOf(view) !== null) return [];
  const look = freshLook(view.local);
  const sender = look?.role === 'standby' && ownUpstream(view) === null ? senderOf(look) : null;
  const members = missingMembersIn(keys)
    .toSorted((a, b) => (b.lastSeenWallMs ?? view.nowWallMs) - (a.lastSeenWallMs ?? view.nowWallMs))
    .flatMap(({ name, connUrl }): readonly OtherServer[] => {
      const url = parseUrl(connUrl ?? '');
      if (url === undefined || name === view.self.name) return [];
      const isUpstream = url.port === sender?.port && isSameHost(url.host, sender.host);
      return [{ name, address: { host: url.host, port: url.port }, isUpstream }];
    })
    .slice(0, mostAsked);
  // Without a stream, `primary_conninfo` may name this server itself, or a standby that has an agent.
  const isUnnamed = sender !== null && look?.receiver != null && !members.some(({ isUpstream }) => isUpstream);
  return isUnnamed
    ? [...members, { name: `${sender.host}:${sender.port}`, address: sender, isUpstream: true }]
    : members;
}

/** What this member publishes of the answers; empty until each server has been asked. */
export function heardOfOthers(view: View): ReadonlyMap<string, Heard> {
  const heard = new Map<string, Heard>();
  for (const { name, isUpstream } of serversToAsk(view)) {
    const answer = view.local.answers?.get(name);
    if (answer === undefined) return new Map();
    heard.set(name, heardFrom(answer, isUpstream ? ownStream(view) : 'none'));
  }
  return heard;
}

function ownStream({ local, nowMs }: View): StreamFrom {
  if (freshLook(local)?.receiver?.status !== 'streaming') return 'none';
  return local.walArrivedAtMs !== undefined && nowMs - local.walArrivedAtMs < arrivalCountsMs ? 'arriving' : 'idle';
}
