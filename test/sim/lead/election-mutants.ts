import { isUnready } from '../../../src/domain/slot.ts';
import { missingSlots } from '../../../src/manage/plan/fitness.ts';
import { mayHaveMoreData } from '../../../src/manage/plan/more-data.ts';
import { hasReplayed, replayDelayOf } from '../../../src/manage/plan/successors.ts';
import { replayReport } from '../../../src/manage/view/replay.ts';
import { blockAfterPromotion } from '../../../src/slots/view/foreign-gate.ts';
import { drillFailureOf } from '../../../src/slots/view/last-drill.ts';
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
    name: 'L4: a failed drill does not count in an election',
    scene: 'drillFailedOnOthers',
    finds: ['outcome'],
    breaks: () => {
      replace(drillFailureOf, () => () => null);
    },
  },
  {
    name: 'L4: a standby list that would stall consumers does not count in an election',
    scene: 'gateBlocksOnOthers',
    finds: ['outcome'],
    breaks: () => {
      replace(blockAfterPromotion, () => () => null);
    },
  },
  {
    name: 'L4: promotion_guard: require excludes a standby for a failed drill',
    scene: 'drillFailedEverywhere',
    finds: ['outcome'],
    breaks: () => {
      replace(missingSlots, (real) => (view) => {
        const unready = (view.memory.asStandby?.verdicts ?? []).filter(isUnready).map(({ slot }) => slot);
        return new Set([...real(view), ...unready]);
      });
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
