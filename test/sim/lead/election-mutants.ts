import { mayHaveMoreData } from '../../../src/plan/lead/more-data.ts';
import { hasReplayed, replayDelayOf } from '../../../src/plan/lead/successors.ts';
import { replayReport } from '../../../src/view/lead/replay.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';
import { basicLease } from './lease-mutants.ts';

export const electionMutants: readonly LeadMutant[] = [
  {
    name: 'L3: a member that may have more data gets only one turn',
    scene: 'blackout',
    finds: ['outcome'],
    breaks: () => {
      basicLease();
      replace(mayHaveMoreData, () => () => []);
    },
  },
  {
    name: 'L3: only received WAL counts',
    scene: 'replayPaused',
    finds: ['outcome'],
    breaks: () => {
      replace(replayReport, () => () => ({}));
    },
  },
  {
    name: 'L5: a switchover asks only what its candidate has received',
    scene: 'switchoverWithoutReplay',
    finds: ['outcome'],
    breaks: () => {
      replace(replayDelayOf, () => () => null);
      replace(hasReplayed, () => () => true);
    },
  },
];
