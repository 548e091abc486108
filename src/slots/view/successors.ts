import type { ClusterKeys, Status } from '../../domain/cluster.ts';
import type { Term } from '../../domain/lead.ts';
import { type Lsn, maxLsn } from '../../domain/lsn.ts';
import { defaultWalSegmentBytes } from '../../domain/server.ts';
import { type BranchPoint, readAtBranch, type ReadBound } from '../../domain/skip-target.ts';
import { leastAheadBytes } from '../../domain/wal-skip.ts';
import type { View } from '../../turn/view.ts';

/**
 * A new primary serves consumers before it publishes its own `status`, and may fail in between. So every promotion is recorded in
 * Consul first, and from those records each member derives the same ceiling for a successor that has published none (S9.16).
 */

/** A member that may have accepted writes since the last `status`. */
export interface Successor {
  readonly member: string;
  /** From the key `terms`; absent = `slotkeeper promote` announced it. */
  readonly term?: number;
  /** The timeline that its term lists; absent = none. */
  readonly timeline?: number;
  /** The position that it announced to skip to. */
  readonly beyond?: Lsn;
}

/** One promotion after the last `status`. */
export interface Succession {
  /** The successors before it, oldest first. */
  readonly earlier: readonly Successor[];
  /** Its own record, if it has one. */
  readonly own: Successor | undefined;
}

/** Oldest first. */
export function successorsOf({ consul: { keys } }: View, status: Status): readonly Successor[] {
  const terms = keys === null ? [] : termsAfter(keys, status);
  const elected = terms.map(({ leader: member, term, timeline }): Successor => ({
    member,
    term,
    ...(timeline === null ? {} : { timeline }),
  }));
  return [...(status.extras?.successors ?? []), ...elected];
}

/** The listed terms that began after this `status` was written. */
function termsAfter(keys: ClusterKeys, { extras }: Status): readonly Term[] {
  const terms = keys.terms?.value ?? [];
  // A term is a Raft index, so it also compares with the index of a Patroni's `status`.
  if (extras === null) return terms.filter(({ term }) => term > (keys.status?.modifyIndex ?? Infinity));
  // A `status` that only this agent remembers may be from a lost Consul, whose terms all precede the listed ones.
  const isOfLostConsul = keys.status === null && terms.every(({ term }) => term !== extras.term);
  const since = isOfLostConsul ? 0 : extras.term;
  return terms.filter(({ term }) => term > since);
}

/**
 * Whether the successor at this index can have begun the timeline. `published`: that of the last `status`. An elected member leaves
 * a number free for each earlier term without a timeline (L7), so a low number rules out the later successors.
 */
export function mayHaveBegun(
  successors: readonly Successor[],
  index: number,
  timeline: number,
  published: number,
): boolean {
  const own = successors[index];
  if (own?.term === undefined) return true;
  if (own.timeline !== undefined) return own.timeline === timeline;
  const unlisted = successors.slice(0, index).filter((each) => each.term !== undefined && each.timeline === undefined);
  return timeline > published + unlisted.length;
}

/** The promotion at this index of `successors`, or the next one. */
export function successionAt(successors: readonly Successor[], index: number): Succession {
  return { earlier: successors.slice(0, Math.max(0, index)), own: successors[index] };
}

/** The promotion of the present leader, or the one that this member has announced. Otherwise the next one. */
export function presentSuccession(view: View, status: Status): Succession {
  const successors = successorsOf(view, status);
  const last = successors.at(-1);
  if (last !== undefined && isPresent(view, last)) return successionAt(successors, successors.length - 1);
  return successionAt(successors, successors.length);
}

/** Whether this member has announced that promotion, or its term still holds the leader key. */
function isPresent({ consul, self }: View, { member, term }: Successor): boolean {
  if (term === undefined) return member === self.name;
  const leader = consul.keys?.leader;
  return leader?.session != null && leader.modifyIndex === term;
}

/**
 * The promotion that made this server a primary. Later records must not move its WAL: it would pass the ceiling that the others
 * assume for it.
 */
export function ownSuccession(view: View, status: Status): Succession {
  const successors = successorsOf(view, status);
  const last = successors.findLastIndex(({ member }) => member === view.self.name);
  if (last < 0) return successionAt(successors, successors.length);
  const before = successors.slice(0, last).findLastIndex(({ member }) => member !== view.self.name);
  return successionAt(successors, before + 1);
}

/**
 * How far consumers may have read before a promotion. `read`: how far those of the leader that wrote `status` have by its own
 * account. `branch`: where the promoted server leaves its timeline; null = unknown.
 */
export function readBefore(status: Status, read: Lsn, succession: Succession, branch: BranchPoint | null): Lsn {
  return readAtBranch(readBound(status, read, succession), branch);
}

export function readBound({ optime, extras }: Status, read: Lsn, { earlier, own }: Succession): ReadBound {
  const ceiling = extras?.ceiling ?? optime;
  return {
    read,
    isCeiling: ceiling > optime && extras?.remote === undefined,
    timeline: extras?.timeline ?? null,
    // A successor is assumed to write as fast as its predecessor.
    marginBytes: maxLsn(leastAheadBytes, ceiling - optime),
    segmentBytes: BigInt(extras?.walSegmentBytes ?? defaultWalSegmentBytes),
    earlier: earlier.map(({ beyond = 0n }) => beyond),
    own: own?.beyond ?? 0n,
  };
}
