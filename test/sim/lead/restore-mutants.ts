import { owesWriteBack, planWriteBack } from '../../../src/manage/plan/write-back.ts';
import { hasWrittenBack, originOf } from '../../../src/turn/snapshot-restore.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

const withoutWriteBack = (): void => replace(planWriteBack, () => () => []);

export const restoreMutants: readonly LeadMutant[] = [
  {
    name: 'L12: only a leader writes a pause back',
    scene: 'restoredInPause',
    finds: ['two primaries'],
    breaks: withoutWriteBack,
  },
  {
    name: 'L12: only a leader writes the key sync back',
    scene: 'restoredOldSync',
    finds: ['lost write'],
    breaks: withoutWriteBack,
  },
  {
    name: 'L12: an agent exits before it has written back',
    scene: 'restoredBeforeExit',
    finds: ['two primaries'],
    breaks: () => replace(owesWriteBack, () => () => false),
  },
  {
    name: 'L12: a new agent does not learn of the restore from what was written back',
    scene: 'restoredOldLock',
    finds: ['two primaries'],
    breaks: () => replace(hasWrittenBack, () => () => false),
  },
  {
    name: 'L12: a value that was written back counts as the newest',
    scene: 'restoredByStaleMember',
    finds: ['outcome'],
    breaks: () => replace(originOf, () => (key) => key?.modifyIndex ?? 0),
  },
];
