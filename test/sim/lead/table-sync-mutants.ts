import { surplusTableSyncs, tableSyncsToCopy } from '../../../src/slots/plan/table-sync-copies.ts';
import { tableSyncGaps } from '../../../src/slots/plan/table-sync-status.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

const finds = ['outcome'] as const;

export const tableSyncMutants: readonly LeadMutant[] = [
  {
    name: 'S3: standbys do not copy table synchronization slots',
    scene: 'leaderGoesInTableSync',
    finds,
    breaks: () => replace(tableSyncsToCopy, () => () => []),
  },
  {
    name: 'S3: the loss of a table synchronization slot is not recorded',
    scene: 'leaderGoesInTableSync',
    finds,
    breaks: () => replace(tableSyncGaps, () => () => []),
  },
  {
    name: 'S4: standbys keep table synchronization slots',
    scene: 'tableSyncEnds',
    finds,
    breaks: () => replace(surplusTableSyncs, () => () => []),
  },
];
