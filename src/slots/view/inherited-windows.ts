import { ofPresentCluster } from '../../cluster/upgrades.ts';
import { type Lsn, minLsn } from '../../domain/lsn.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { SkipWindow } from '../../domain/wal-skip.ts';
import type { View } from '../../turn/view.ts';
import { readOfLeader } from './positions.ts';
import { presentSuccession, readBefore, successionAt } from './successors.ts';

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
  if (look.role !== 'primary' || status?.extras == null || look.timeline <= status.extras.timeline + 1) return [];
  const { timeline: published, logical, remote } = status.extras;
  const read = readOfLeader(view, status);
  if (read === null) return [];
  const { history } = view.local;
  if (history?.timeline !== look.timeline) return view.reported.has('timeline_history_unreadable') ? [] : null;
  const { earlier } = presentSuccession(view, status);
  const recorded = ofPresentCluster(lastSlotHistory, view.consul.keys, view.nowWallMs);
  return history.switches.flatMap(({ timeline, lsn: end }, index, switches): InheritedWindow[] => {
    const branch = switches[index - 1];
    if (branch === undefined || timeline <= published) return [];
    if (recorded.some((entry) => entry.timeline === timeline && entry.writableFrom !== undefined)) return [];
    // No record says which successor began which timeline. The latest possible one has the widest window.
    const succession = successionAt(earlier, earlier.length - (switches.length - index));
    const isAnnounced = succession.own !== undefined;
    // The other site checks its own promotions.
    if (remote !== undefined && !isAnnounced) return [];
    const [from, beyond] = [branch.lsn, readBefore(status, read, succession, branch)];
    const to = minLsn(beyond, end);
    const commits = positions.checked.find((range) => range.from === from && range.to === to)?.commits;
    return from < to ? [{ from, to, beyond, slots: [...logical.keys()], isAnnounced, commits }] : [];
  });
}
