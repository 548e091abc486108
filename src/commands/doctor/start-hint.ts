// What to do with a stopped server that no manager starts.

import { inProse } from '../../base/command.ts';
import { primariesIn } from '../../cluster/members.ts';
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

/**
 * Starting a primary's data is safe only if no other member has been promoted since, and giving it up only if one has. Consul's
 * last leader proves neither: a promoted server leads only after the former leader's session has expired.
 */
export function startHint({ self, consul: { keys } }: View, { isStandby, timeline }: StoppedData): Advice {
  if (isStandby) return step.startStandby(self.name);
  const start = hint`make sure that no standby has been promoted, also none without a running agent; then ${step.startPrimary(self.name)}`;
  const last = keys?.leaderHistory?.value?.at(-1)?.leader;
  const other = [...(keys === null ? [] : primariesIn(keys)), last ?? self.name].find((name) => name !== self.name);
  if (other === undefined) return start;
  const theirs = keys?.members.get(other)?.value?.timeline ?? keys?.status?.value?.extras?.timeline ?? null;
  if (timeline !== null && theirs !== null && theirs > timeline)
    return hint`do not start it as it is: the last primary is ${inProse(other)}, and nothing shows that this server would start as a standby; ${step.rejoin(self.name)}`;
  const timelines = `timeline ${timeline ?? 'unknown'} here, ${theirs ?? 'unknown'} on ${inProse(other)}`;
  return hint`decide first which server is to be the primary, because this one may have writes that ${inProse(other)} lacks (${timelines}). For this one, make sure that the server of ${inProse(other)} is stopped, and ${start}. For ${inProse(other)}, copy this data directory, and ${step.rejoin(self.name)}`;
}
