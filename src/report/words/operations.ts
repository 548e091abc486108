import { sizeText } from '../../base/size.ts';
import { type MemberProgress, progressInCluster } from '../../cluster/rebuilding-members.ts';
import { progressToJson } from '../../consul/codec/progress-fields.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { isLineDue, type Operation, percentOf, type Progress, secondsLeftOf } from '../../domain/progress.ts';
import { ownProgress } from '../../manage/view/own-progress.ts';
import type { View } from '../../turn/view.ts';
import type { AgentEvent } from '../event/event.ts';
import { duration } from './said.ts';

const verbs: Readonly<Record<Operation, string>> = {
  clone: 'Cloning',
  rewind: 'Rewinding',
  restore: 'Restoring',
  replay: 'Replaying WAL on',
  decode: 'Testing the slots of',
  upgrade: 'Upgrading',
};

/** For example `Cloning node2 from node1`. */
export function operationText({ operation, member, source }: MemberProgress): string {
  return `${verbs[operation]} ${member}${source === null ? '' : ` from ${source}`}`;
}

/** For example `1.2 GB of 3 GB (40%), 120 MB/s, about 15 s left`. What is not known is left out. */
export function amountText(progress: Progress): string {
  const { doneBytes, totalBytes, bytesPerSecond } = progress;
  if (doneBytes === 0 && totalBytes === null) return 'preparing';
  const [percent, secondsLeft] = [percentOf(progress), secondsLeftOf(progress)];
  const amount = sizeText(doneBytes) + (totalBytes === null ? '' : ` of ${sizeText(totalBytes)} (${percent ?? 0}%)`);
  if (percent === 100) return `${amount}, finishing`;
  return [
    amount,
    ...(bytesPerSecond === null ? [] : [`${sizeText(bytesPerSecond)}/s`]),
    ...(secondsLeft === null ? [] : [`about ${duration(secondsLeft * 1_000)} left`]),
  ].join(', ');
}

export function progressText(progress: MemberProgress): string {
  const { atWallMs } = progress;
  const asOf = atWallMs === undefined ? '' : ` (as of ${new Date(atWallMs).toISOString().slice(11, 19)} UTC)`;
  return `${operationText(progress)}: ${amountText(progress)}${asOf}`;
}

/** One operation in `list --json`: these fields, and those of `progressToJson`. */
export interface ProgressSummary {
  readonly member: string;
  readonly summary: string;
}

export function progressSummary(keys: ClusterKeys): { readonly progress?: readonly ProgressSummary[] } {
  const progress = progressInCluster(keys).map((one) => ({
    member: one.member,
    ...progressToJson(one),
    summary: progressText(one),
  }));
  return progress.length === 0 ? {} : { progress };
}

/** The occasional lines of the log during a long operation. */
export function progressEvents(before: View | null, next: View): AgentEvent[] {
  const [progress, sinceMs] = [ownProgress(next), next.running.get('server')?.sinceMs];
  if (before === null || progress === null || sinceMs === undefined) return [];
  return isLineDue(before.nowMs - sinceMs, next.nowMs - sinceMs) ? [{ kind: 'server_work_progress', ...progress }] : [];
}
