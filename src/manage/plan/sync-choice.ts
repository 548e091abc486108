import { trueFirst } from '../../base/true-first.ts';
import { isNeverElected } from '../../cluster/candidates.ts';
import { membersWithoutQuorum } from '../../cluster/quorum.ts';
import { slotRiskOf } from '../../cluster/slot-risk.ts';
import { standbysUnder } from '../../cluster/sync.ts';
import type { Member } from '../../domain/cluster.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import { lagBehind } from '../../domain/lag.ts';
import { type Lsn, maxLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import { configOf, freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isOwnStream } from '../view/member-streams.ts';
import { strangersNamed } from '../view/quorum-proof.ts';
import { isReplacedStandby } from '../view/replaced-standbys.ts';
import { isOvertaken, isSilent } from '../view/replies.ts';
import { hasLastingAdvantage } from '../view/slot-advantages.ts';

/** A standby this far behind the synchronous one would delay commits, whatever slots it has. */
const mostLagBytes = 16n * 1024n * 1024n;

interface Standby {
  readonly name: string;
  readonly position: Lsn;
  readonly nofailover: boolean;
  /** It has stopped replying, while another standby has not. */
  readonly isLate: boolean;
  readonly priority: number;
  /** In the key `sync`. */
  readonly isListed: boolean;
  /** Listed, or PostgreSQL waits for it already. */
  readonly isSynchronous: boolean;
  /** The slots of a member that cannot be promoted help nobody. */
  readonly isElectable: boolean;
  readonly slotRisk: number;
}

/**
 * The standbys that should be synchronous. One that already is stays so, until another has had more
 * ready slots for some time. `planSync` keeps it listed until that successor has every commit.
 */
export function wantedStandbys(view: View, config: DynamicConfig, look: ServerLook): readonly string[] {
  const ranked = eligibleStandbys(view, config, look).toSorted(byPreference);
  const chosen = ranked.slice(0, config.lead.synchronousNodeCount);
  for (const spare of ranked.slice(chosen.length)) {
    const index = chosen.findLastIndex((standby) => replaces(view, config, spare, standby));
    if (index !== -1) chosen[index] = spare;
  }
  // An agent that cannot read `synchronous_mode: quorum` may ignore the key `sync`, so its server must have every commit.
  const old = config.lead.quorumCommit === true ? membersWithoutQuorum(view.consul.keys) : [];
  const added = ranked.filter((standby) => old.includes(standby.name) && !chosen.includes(standby));
  return [...chosen, ...added].map(({ name }) => name);
}

/**
 * The standbys that may acknowledge a quorum commit. One that cannot be promoted would block the election whenever it has the
 * most WAL, so it is used only to reach `synchronous_node_count`.
 */
export function wantedVoters(view: View, config: DynamicConfig, look: ServerLook): readonly string[] {
  const { synchronousNodeCount, promotionGuard } = config.lead;
  const ranked = eligibleStandbys(view, config, look)
    .filter(({ name }) => strangersNamed(look, view.memory.lead.memberStreams, name) === 0)
    .toSorted(byPreference);
  const electable = ranked.filter(({ isElectable }) => isElectable);
  const lacksSlots = ({ name }: Standby): boolean =>
    electable.some((other) => hasLastingAdvantage(view, other.name, name));
  const fit = electable.filter((standby) => promotionGuard !== 'require' || !lacksSlots(standby));
  const voters = [...new Set([...fit, ...electable, ...ranked])];
  return voters.slice(0, Math.max(fit.length, synchronousNodeCount)).map(({ name }) => name);
}

/** Whether commits on this primary would wait for a synchronous standby that stops, because no other could replace it at once. */
export function isStrictWithoutSpare(view: View): boolean {
  const look = freshLook(view.local);
  const config = configOf(view);
  if (look?.role !== 'primary' || config === null) return false;
  const { synchronousMode, synchronousModeStrict } = config.lead;
  return synchronousMode && synchronousModeStrict && eligibleStandbys(view, config, look).length <= 1;
}

function byPreference(a: Standby, b: Standby): number {
  return (
    trueFirst(!a.nofailover, !b.nofailover) ||
    trueFirst(!a.isLate, !b.isLate) ||
    b.priority - a.priority ||
    trueFirst(a.isSynchronous, b.isSynchronous) ||
    trueFirst(a.isElectable, b.isElectable) ||
    a.slotRisk - b.slotRisk ||
    trueFirst(a.isListed, b.isListed) ||
    Number(b.position - a.position) ||
    (a.name < b.name ? -1 : 1)
  );
}

/** `sync_priority` outranks slots, except where `promotion_guard: require` would leave nobody to elect. */
function replaces(view: View, config: DynamicConfig, spare: Standby, standby: Standby): boolean {
  const isRequired = config.lead.promotionGuard === 'require' && spare.slotRisk === 0;
  if (!spare.isElectable || spare.isLate || (spare.priority < standby.priority && !isRequired)) return false;
  const isNear = spare.isSynchronous || standby.position - spare.position <= mostLagBytes;
  return isNear && hasLastingAdvantage(view, spare.name, standby.name);
}

/**
 * Whether the member's key dates from before its server ran. Listed now, it would have no data identifier in the key `sync`,
 * and a copy could take its place unnoticed (L9.14). A running server without an identifier never gets one (N14.1, N14.4).
 */
function isUnidentified({ state, extras }: Member): boolean {
  return state !== 'running' && extras?.dataId === undefined;
}

/** The members that stream and do not lag too far behind the furthest one. A single standby is compared with the leader. */
function eligibleStandbys(view: View, config: DynamicConfig, look: ServerLook): readonly Standby[] {
  const { keys } = view.consul;
  const { memberStreams, synchronous } = view.memory.lead;
  if (keys === null) return [];
  const listed = standbysUnder(keys, view.self.name);
  const streaming = look.replication.flatMap((row): readonly Standby[] => {
    const name = row.applicationName;
    const key = keys.members.get(name);
    if (key?.session == null || key.value === null || key.value.tags.nosync || isReplacedStandby(view, name)) return [];
    if (row.state !== 'streaming' || !isOwnStream(memberStreams, row) || isSilent(view.memory.lead, name)) return [];
    if (!listed.includes(name) && isUnidentified(key.value)) return [];
    return [
      {
        name,
        // A standby that has not reported a position counts as the furthest behind.
        position: row.replayLsn ?? 0n,
        nofailover: key.value.tags.nofailover,
        isLate: isOvertaken(view.memory.lead, name),
        priority: key.value.tags.syncPriority,
        isListed: listed.includes(name),
        isSynchronous: listed.includes(name) || synchronous?.has(name) === true,
        isElectable: !isNeverElected(key.value),
        slotRisk: slotRiskOf(keys, key.value),
      },
    ];
  });
  const { maximumLagOnSyncnodeBytes: allowed } = config.lead;
  const end = streaming.length > 1 ? streaming.map(({ position }) => position).reduce(maxLsn) : (look.currentLsn ?? 0n);
  return streaming.filter(
    ({ position }) => allowed <= 0 || lagBehind(view.memory.lastStatus, position, end) <= allowed,
  );
}
