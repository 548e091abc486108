// What to do with a stopped server that no manager starts.

import { inProse } from '../../base/command.ts';
import { primariesIn } from '../../cluster/members.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { type Advice, hint } from '../../domain/hints/hint.ts';
import { step } from '../../domain/hints/steps.ts';
import { dataDirectory } from '../../postgres/files/data-directory.ts';
import { isStandbyOnDisk, majorOnDisk } from '../../postgres/files/recovery-signal.ts';
import { ownWal } from '../../postgres/wal/own-wal.ts';
import type { View } from '../../turn/view.ts';

export interface StoppedData {
  /** Whether it is known to start as a standby. */
  readonly isStandby: boolean;
  /** That of its WAL; null = unknown. */
  readonly timeline: number | null;
}

export const unknownData: StoppedData = { isStandby: false, timeline: null };

/** Never rejects. */
export async function stoppedData(dataDir: string): Promise<StoppedData> {
  const directory = dataDirectory(dataDir);
  const major = await majorOnDisk(directory).catch(() => null);
  const isStandby = major !== null && (await isStandbyOnDisk(directory, major).catch(() => false));
  const wal = await ownWal(directory).catch(() => null);
  return { isStandby, timeline: wal === null || wal.names.length === 0 ? null : wal.timeline };
}

/** Another member that is or may have been the primary after this one. */
interface Rival {
  readonly name: string;
  /** Null = unknown. */
  readonly timeline: number | null;
  /** Whether it runs as a primary or was the last leader. Otherwise it may have been given up on purpose. */
  readonly hasServed: boolean;
}

/**
 * The latest timeline first. An unknown timeline may be later than `own`, so it ranks just above that. A member with a primary's
 * data counts on any timeline, because two promotions can yield the same number.
 */
function rivalsIn(keys: ClusterKeys, self: string, own: number | null): readonly Rival[] {
  const last = keys.leaderHistory?.value?.at(-1)?.leader;
  const served = [...primariesIn(keys), ...(last === undefined ? [] : [last])];
  const timelineOf = (name: string): number | null =>
    keys.members.get(name)?.value?.timeline ?? (name === last ? keys.status?.value?.extras?.timeline : null) ?? null;
  const hasPrimaryData = (name: string): boolean => keys.members.get(name)?.value?.role === 'primary';
  const rank = ({ timeline }: Rival): number => timeline ?? (own ?? 0) + 0.5;
  return [...new Set([...served, ...keys.members.keys()])]
    .filter((name) => name !== self)
    .map((name) => ({ name, timeline: timelineOf(name), hasServed: served.includes(name) }))
    .filter(({ name, timeline, hasServed }) => hasServed || hasPrimaryData(name) || isLater(timeline, own))
    .sort((one, other) => rank(other) - rank(one));
}

const isLater = (theirs: number | null, own: number | null): boolean => theirs !== null && own !== null && theirs > own;

/**
 * Starting a primary's data is safe only if no other member has been promoted since, and giving it up only if one has. Consul's
 * last leader proves neither: a promoted server leads only after the former leader's session has expired.
 */
export function startHint({ self, consul: { keys } }: View, { isStandby, timeline }: StoppedData): Advice {
  if (isStandby) return step.startStandby(self.name);
  const start = step.startPrimary(self.name);
  const rivals = keys === null ? [] : rivalsIn(keys, self.name, timeline);
  const [rival] = rivals;
  if (rival === undefined)
    return hint`make sure that no standby has been promoted, also none without a running agent; then ${start}`;
  const other = inProse(rival.name);
  // A later timeline does not prove that it contains this one.
  if (rival.hasServed && isLater(rival.timeline, timeline))
    return hint`do not start it as it is: the last primary is ${other}, and nothing shows that this server would start as a standby; copy its data directory if ${other} may lack some of its writes, and ${step.rejoin(self.name)}`;
  const theirs = rivals.map((each) => `${each.timeline ?? 'unknown'} on ${inProse(each.name)}`).join(', ');
  return hint`decide first which server is to be the primary (timeline ${String(timeline ?? 'unknown')} here, ${theirs}). Each of them may have writes that no other has, and so may a promoted standby that is not listed. To keep this server, make sure that no other runs as a primary, and ${start}. To keep another, copy this data directory, and ${step.rejoin(self.name)}. Do the same for each standby that has followed a server that you give up. A server on an earlier timeline than the last leader's leads only after the steps in \`slotkeeper explain older_timeline\``;
}
