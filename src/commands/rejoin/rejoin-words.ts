import { formatLsn } from '../../domain/lsn.ts';
import type { Discarded, Step } from './choose-step.ts';

/** `isKeptAside`: whether data that is replaced can be renamed. */
export function stepText(
  step: Exclude<Step, { kind: 'refused' }>,
  self: string,
  primary: string,
  isKeptAside: boolean,
): string {
  switch (step.kind) {
    case 'repoint':
      return `${self} is a running standby, and only has to stream from ${primary}.`;
    case 'follow':
      return `${self} has not diverged from ${primary}, and only has to start as its standby.`;
    case 'rewind':
      return `${self} has diverged from ${primary}. A rewind discards ${discardedText(step.discarded)}.`;
    case 'base_backup': {
      if (!step.replacesData) return `${self} has no usable data, and needs a base backup of ${primary}.`;
      const fate = isKeptAside
        ? 'The present data is kept beside the data directory'
        : 'The present data is deleted, because a mount point or a link keeps it from being moved aside';
      const own = step.discarded === null ? '' : ` It has ${discardedText(step.discarded)}.`;
      return `${self} gets a new base backup of ${primary}. ${fate}.${own}`;
    }
  }
}

export function discardedText({ from, commits }: Discarded): string {
  const wal = from === null ? 'WAL that the primary lacks' : `the WAL after ${formatLsn(from)}`;
  if (commits === null) return `${wal}, with an unknown number of commits`;
  if (commits === 0) return `${wal}, which contains no commit`;
  return `${wal}, with ${commits === 1 ? '1 commit' : `${commits} commits`} that clients may have seen`;
}
