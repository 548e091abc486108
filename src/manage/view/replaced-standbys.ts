import { dataIdIn, replacedBecause, standbysUnder } from '../../cluster/sync.ts';
import { maxKnownLsn } from '../../domain/lsn.ts';
import type { ReplicationClient, ServerLook } from '../../domain/server.ts';
import type { LeadMemory } from '../../turn/lead-state.ts';
import type { View } from '../../turn/view.ts';
import { isOwnStream } from './member-streams.ts';

type Streams = LeadMemory['memberStreams'];

/**
 * The listed standbys that have come back with other data (L9.16). Each stays in the list until it has left the key `sync`: the
 * listed position is a moment old, so reaching it again does not prove that the standby has every commit.
 */
export function replacedStandbysAfter(view: View, look: ServerLook, streams: Streams): readonly string[] {
  const { keys } = view.consul;
  const isReplaced = (name: string): boolean => {
    const row = ownStreamOf(look, streams, name);
    const position = row?.flushLsn === undefined ? null : maxKnownLsn(row.flushLsn, row.replayLsn);
    return replacedBecause(keys, name, { id: dataIdIn(keys, name), position }) !== null;
  };
  const listed = look.role === 'primary' ? standbysUnder(keys, view.self.name) : [];
  return listed.filter((name) => isReplacedStandby(view, name) || isReplaced(name));
}

export function isReplacedStandby({ memory }: View, name: string): boolean {
  return memory.lead.quorum.replaced?.includes(name) === true;
}

/** The member's WAL stream; null = it has none, or another one has the same name. A base backup is not one. */
export function ownStreamOf(look: ServerLook, streams: Streams, name: string): ReplicationClient | null {
  const [row, ...others] = look.replication.filter(
    ({ applicationName, state }) => applicationName === name && (state === 'streaming' || state === 'catchup'),
  );
  return row !== undefined && others.length === 0 && isOwnStream(streams, row) ? row : null;
}
