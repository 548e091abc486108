import { ofPresentCluster } from '../../cluster/upgrades.ts';
import type { Status } from '../../domain/cluster.ts';
import { type Lsn, minLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { SkipWindow } from '../../domain/wal-skip.ts';
import { failsafeCeilingAuthor } from '../../turn/lead-facts.ts';
import type { View } from '../../turn/view.ts';
import { furthestRead, readOfLeader } from './positions.ts';
import { mayHaveBegun, presentSuccession, readBefore, type Succession, successionAt } from './successors.ts';

/** The bound for a leader that published no logical slots. Its successors may still have had consumers, and a window. */
const nothingRead: Lsn = 0n;

/** The window of an earlier promotion in this server's history, whose leader recorded nothing about it. */
export interface InheritedWindow extends Pick<SkipWindow, 'from' | 'beyond' | 'slots'> {
  /** Where the window, or else its timeline, ends. */
  readonly to: Lsn;
  /** Whether slotkeeper may have made that promotion. */
  readonly isAnnounced: boolean;
  /** Undefined = not checked yet. */
  readonly commits: SkipWindow['commits'] | undefined;
}

/**
 * The windows of the timelines between that of the last `status` and this primary's (S9.17). Null = there may be some, but the
 * timeline's history has not been read yet.
 */
export function inheritedWindows(view: View, look: ServerLook): readonly InheritedWindow[] | null {
  const { lastStatus: status, lastSlotHistory, positions } = view.memory;
  if (look.role !== 'primary' || status?.extras == null) return [];
  const { timeline: published, logical, remote } = status.extras;
  const hasTimelinesBetween = look.timeline > published + 1;
  if (!hasTimelinesBetween) return [];
  if (readOfLeader(view, status) === null) return [];
  const { history } = view.local;
  if (history?.timeline !== look.timeline) return view.reported.has('timeline_history_unreadable') ? [] : null;
  const { earlier } = presentSuccession(view, status);
  const recorded = ofPresentCluster(lastSlotHistory, view.consul.keys, view.nowWallMs);
  return history.switches.flatMap(({ timeline, lsn: end }, index, switches): InheritedWindow[] => {
    const branch = switches[index - 1];
    if (branch === undefined || timeline <= published) return [];
    const isRecorded = recorded.some((entry) => entry.timeline === timeline && entry.writableFrom !== undefined);
    if (isRecorded) return [];
    // A successor can fail before it lists its timeline. The latest possible one has the widest window.
    const timelinesFromHere = switches.length - index;
    const latest = earlier.length - timelinesFromHere;
    const possible = earlier.findLastIndex((_, at) => at <= latest && mayHaveBegun(earlier, at, timeline, published));
    const succession = successionAt(earlier, possible < 0 ? latest : possible);
    const isAnnounced = succession.own !== undefined;
    // The other site checks its own promotions.
    if (remote !== undefined && !isAnnounced) return [];
    const from = branch.lsn;
    const beyond = readBefore(status, readUntil(view, status, succession), succession, branch);
    const to = minLsn(beyond, end);
    const commits = positions.checked.find((range) => range.from === from && range.to === to)?.commits;
    return from < to ? [{ from, to, beyond, slots: [...logical.keys()], isAnnounced, commits }] : [];
  });
}

/**
 * How far consumers may have read before that promotion. A ceiling from failsafe mode does not count if the successor itself gave
 * it, or if the leader has published its final position since. The successor then had no reason to skip that far.
 */
function readUntil(view: View, status: Status, { earlier, own }: Succession): Lsn {
  const author = failsafeCeilingAuthor(view.memory);
  const isFinal = (status.extras?.ceiling ?? Infinity) <= status.optime;
  const isOfEarlier = earlier.some(({ member }) => member === author);
  const isOfSuccessor = author === own?.member;
  const failsafeCeilingApplies = isOfEarlier || (!isFinal && !isOfSuccessor);
  const read = failsafeCeilingApplies ? readOfLeader(view, status) : furthestRead(status);
  return read ?? nothingRead;
}
