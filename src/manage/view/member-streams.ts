import type { ClusterKeys } from '../../domain/cluster.ts';
import type { MemberStream, ReplicationClient, ServerLook } from '../../domain/server.ts';
import { timesOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

export function memberStreamsAfter(view: View, look: ServerLook): ReadonlyMap<string, MemberStream> {
  const streams = new Map(view.memory.lead.memberStreams);
  for (const name of new Set(look.replication.map(({ applicationName }) => applicationName))) {
    const receivedSinceMs = receivesSince(view.consul.keys, name);
    const begun = look.replication.flatMap((row) => (row.applicationName === name ? (row.sinceWallMs ?? []) : []));
    const { own = null, doubted = null } = streams.get(name) ?? {};
    const [sentSinceMs] = begun;
    const isSilent = receivedSinceMs === null && own === null;
    if (sentSinceMs === undefined || isSilent) continue;
    if (own !== null && begun.includes(own.sentSinceMs) && receivedSinceMs !== 0) {
      streams.set(name, { own, doubted: null });
      continue;
    }
    // While Consul can't be reached, members can't report what they receive. A member whose agent is down can't either.
    const isHeard = view.consul.contact.kind === 'good' && receivedSinceMs !== null;
    const atMs = isHeard && doubted?.sentSinceMs === sentSinceMs ? doubted.atMs : view.nowMs;
    // The key of a dead member keeps its last report for as long as the session lives.
    const isNews = receivedSinceMs !== own?.receivedSinceMs || view.nowMs - atMs >= timesOf(view).ttl * 1_000;
    const isOwn = receivedSinceMs !== null && receivedSinceMs > 0 && isNews;
    streams.set(
      name,
      isOwn ? { own: { sentSinceMs, receivedSinceMs }, doubted: null } : { own, doubted: { sentSinceMs, atMs } },
    );
  }
  return streams;
}

/** Whether the member itself receives this stream, as far as both ends report. */
export function isOwnStream(
  streams: ReadonlyMap<string, MemberStream>,
  { applicationName, sinceWallMs }: ReplicationClient,
): boolean {
  const doubted = streams.get(applicationName)?.doubted ?? null;
  return doubted === null || doubted.sentSinceMs !== sinceWallMs;
}

/** When the member's WAL receiver began, by its key; 0 = it receives nothing, null = it does not say. */
function receivesSince(keys: ClusterKeys | null, name: string): number | null {
  return keys?.members.get(name)?.value?.extras?.receivesSinceMs ?? null;
}
