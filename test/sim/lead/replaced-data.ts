import { decodeSync } from '../../../src/consul/codec/lead.ts';
import type { Random } from '../random.ts';
import { simKeys } from '../sim-agent.ts';
import { Branch } from '../wal.ts';
import { Host } from './host.ts';
import { toMember } from './lead-event.ts';
import type { LeadMember, LeadWorld } from './lead-world.ts';
import { leaderOf } from './scene-moves.ts';

/** A `snapshot` of the file system keeps the data's identifier, and every file that the agent has put there. */
export type Replacement = 'copy' | 'snapshot';

const unheard = (): void => undefined;

/** Saves a member's data. Returns a function that puts it in the place of some member's data, by hand. */
export function backUp(world: LeadWorld, random: Random, { host: source }: LeadMember) {
  const witness = { writable: unheard, drained: unheard, told: unheard, counted: unheard };
  const saved = new Host(world.time, random.fork(), source.server.setup, witness);
  saved.copyOf(source);
  const { term, isMarked, savedConfig } = source;
  const { role, dataId } = source.server;
  return ({ name, host }: LeadMember, how: Replacement): void => {
    const { server } = host;
    host.crash('stopped by hand');
    host.copyOf(saved);
    host.directory = 'cluster';
    host.isMarked = false;
    world.trace.add('operator', `replaces the data of ${name} by a ${how} up to ${server.received}`);
    world.tally.count('data directories replaced');
    if (how === 'copy') return;
    Object.assign(host, { term, isMarked, savedConfig });
    Object.assign(server, { role, dataId });
    if (role === 'primary') server.branch = new Branch(server.branch.timeline, server.branch, server.received);
  };
}

/**
 * A standby gets its own data of some seconds ago. The member that the key `sync` names as the leader keeps its data, so that
 * somebody can always lead. A snapshot is used only where it can be detected (N14).
 */
export const dataReplaced = toMember((world, random, member) => {
  const { host } = member;
  const isStreaming = (): boolean => host.server.streaming && host.server.upstream === leaderOf(world)?.host.server;
  if (world.config.synchronousMode === 'off' || !isStreaming()) return;
  const restore = backUp(world, random, member);
  const { received, branch } = host.server;
  world.time.in(random.int(500, 6_000), () => {
    const sync = decodeSync(world.consul.state.keys.get(simKeys.sync)?.value ?? '', unheard);
    const isLeaderListed = sync?.leader === leaderOf(world)?.name;
    if (world.healedAtMs !== null || !isStreaming() || !isLeaderListed || host.server.branch !== branch) return;
    const isOlder = received < (sync?.data?.get(member.name)?.position ?? 0n);
    restore(member, isOlder && random.chance(0.5) ? 'snapshot' : 'copy');
  });
});
