import { decodeSlotHistory } from '../../../src/consul/codec/history.ts';
import { decodeTerms, encodeFailover } from '../../../src/consul/codec/lead.ts';
import type { SlotHistoryEntry } from '../../../src/domain/cluster.ts';
import type { Lsn } from '../../../src/domain/lsn.ts';
import { simKeys } from '../sim-agent.ts';
import type { Branch } from '../wal.ts';
import type { LeadScene, SceneEnd } from './lead-scenes.ts';
import type { LeadMember, LeadWorld } from './lead-world.ts';
import { endSessions, leaderOf, once, othersThan, remove, setStream } from './scene-moves.ts';

// A successor fails before it has published its own `status`, and a third member takes over.

/** Begins when the standbys have the slot. */
function scene(
  happens: (world: LeadWorld, leader: LeadMember) => void,
  endsWith: (world: LeadWorld) => SceneEnd,
): LeadScene {
  return {
    config: { synchronousMode: 'off', promotionGuard: 'off', failoverTimeout: 5, ttl: 20 },
    hasSlots: true,
    lastsMs: 55_000,
    happens: (world) => {
      world.slots.stir();
      world.time.in(8_000, () => {
        const leader = leaderOf(world);
        if (leader !== null) happens(world, leader);
      });
    },
    endsWith,
  };
}

function duringPromotion(world: LeadWorld, act: (successor: LeadMember) => void): void {
  const promoted = (): LeadMember | undefined => world.members.find(({ host }) => host.isPromoting);
  once(
    world,
    () => promoted() !== undefined,
    () => act(promoted()!),
  );
}

/** Only clients and the consumer still reach it. */
function cutOff(world: LeadWorld, successor: LeadMember): void {
  successor.consulLink.mode = 'black_hole';
  successor.isAlone = true;
  endSessions(world, successor);
  const others = othersThan(world, successor);
  for (const other of others) setStream(world, other, true);
  once(
    world,
    () => others.some(({ host }) => host.isPromoting),
    () => others.forEach((other) => setStream(world, other, false)),
  );
}

function slotHistory({ consul }: LeadWorld): readonly SlotHistoryEntry[] {
  return decodeSlotHistory(consul.state.keys.get(simKeys.slotHistory)?.value ?? '[]', () => undefined) ?? [];
}

/** The skip itself is checked whenever a server opens for writes. */
const withoutGap = (world: LeadWorld) => (): string | null => {
  const entries = slotHistory(world);
  const gap = entries.flatMap(({ gaps }) => gaps).find(({ why }) => why.includes('WAL skip'));
  if (gap !== undefined) return `a gap is recorded although nothing was skipped: ${gap.why}`;
  const last = entries.findLast(({ timeline, writableFrom }) => timeline > 2 && writableFrom !== undefined);
  if (last === undefined) return null;
  world.tally.count('second failovers');
  return last.unverified === undefined ? 'the consumer is not in doubt, although the successor has not reported' : null;
};

/** The third member replays the successor's timeline, and then the successor's host is lost. */
function loseOnceFollowed(world: LeadWorld, successor: LeadMember): void {
  const { server } = successor.host;
  const hasFollowed = ({ host }: LeadMember): boolean =>
    host.server.branch === server.branch && host.server.received >= server.branch.end;
  once(
    world,
    () => othersThan(world, successor).some(hasFollowed),
    () => remove(world, successor),
  );
}

/** The successor publishes nothing, and is lost once the third member has its first commit. */
function loseAfterCommit(world: LeadWorld, successor: LeadMember): void {
  successor.consulLink.mode = 'black_hole';
  const { host } = successor;
  once(
    world,
    () => host.isWritable && host.server.branch.records.some(({ kind }) => kind === 'commit'),
    () => loseOnceFollowed(world, successor),
  );
}

/** The member that is elected after this one loses its session once its term is listed. */
function endNextTerm(world: LeadWorld, successor: LeadMember): void {
  const elected = (): LeadMember | undefined => {
    const terms = decodeTerms(world.consul.state.keys.get(simKeys.terms)?.value ?? '[]', () => undefined);
    return othersThan(world, successor).find(({ name }) => name === terms?.at(-1)?.leader);
  };
  once(
    world,
    () => elected() !== undefined,
    () => endSessions(world, elected()!),
    1,
  );
}

/** A commit that the cluster kept, and that the consumer skipped, is within a recorded gap. */
function earlyCommitScene(): LeadScene {
  const early = new WeakMap<LeadWorld, { readonly branch: Branch; readonly at: Lsn }>();
  const commitEarly = (world: LeadWorld, successor: LeadMember): void => {
    const { server } = successor.host;
    // A client overrides the read-only default.
    server.end(server.begin(60n), 'commit', 40n);
    const read = world.slots.workload.consumers.get('orders')?.position ?? 0n;
    if (server.branch.end <= read) early.set(world, { branch: server.branch, at: server.branch.end });
    loseOnceFollowed(world, successor);
  };
  const happens = (world: LeadWorld, leader: LeadMember): void => {
    const others = othersThan(world, leader);
    for (const other of others) setStream(world, other, true);
    const read = (): Lsn => world.slots.workload.consumers.get('orders')?.position ?? 0n;
    once(
      world,
      () => others.every(({ host }) => read() > host.server.received + 1_000n),
      () => {
        remove(world, leader);
        for (const other of others) setStream(world, other, false);
      },
    );
    duringPromotion(world, (successor) => {
      world.killAgent(successor);
      once(
        world,
        () => successor.host.server.role === 'primary',
        () => commitEarly(world, successor),
      );
    });
  };
  return scene(happens, (world) => () => {
    const commit = early.get(world);
    if (commit === undefined || leaderOf(world)?.host.server.branch.contains(commit.branch, commit.at) !== true)
      return null;
    world.tally.count('second failovers');
    const isRecorded = slotHistory(world).some(({ gaps }) =>
      gaps.some(({ from, to }) => from < commit.at && (to === null || to >= commit.at)),
    );
    return isRecorded ? null : 'the consumer skipped a commit, and no gap is recorded';
  });
}

export const successionScenes = {
  successorCutOffInFailover: scene((world, leader) => {
    remove(world, leader);
    duringPromotion(world, (successor) => cutOff(world, successor));
  }, withoutGap),

  /** The last `status` has the leader's final position, so the successor skips nothing. */
  successorCutOffInSwitchover: scene((world, leader) => {
    const request = { leader: leader.name, candidate: null, scheduledAt: null, force: false };
    world.putByHand(simKeys.failover, encodeFailover(request));
    duringPromotion(world, (successor) => cutOff(world, successor));
  }, withoutGap),

  /** The barrier held, and the third member has the commits that followed it. */
  successorLostAfterSkip: scene((world, leader) => {
    remove(world, leader);
    duringPromotion(world, (successor) => loseAfterCommit(world, successor));
  }, withoutGap),

  /** No skip was needed, so the successor's first commits lie directly after the branch point. The next term is in vain. */
  successorLostAfterSwitchover: {
    ...scene((world, leader) => {
      const request = { leader: leader.name, candidate: null, scheduledAt: null, force: false };
      world.putByHand(simKeys.failover, encodeFailover(request));
      duringPromotion(world, (successor) => {
        loseAfterCommit(world, successor);
        endNextTerm(world, successor);
      });
    }, withoutGap),
    lastsMs: 100_000,
  },

  successorAgentDiesBehindBarrier: earlyCommitScene(),
} as const satisfies Record<string, LeadScene>;
