import { incarnationStart, predatesBecause, twoPhaseBecause } from '../../../src/slots/view/incarnation.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

export const incarnationMutants: readonly LeadMutant[] = [
  {
    name: 'S2.5: a copy belongs to whichever slot has its name',
    scene: 'slotRecreatedUnseen',
    finds: ['outcome'],
    breaks: () => {
      replace(incarnationStart, () => () => 0n);
    },
  },
  {
    name: 'S2.5.1: a copy is ready at a position before the creation of its slot',
    firstSeed: 2,
    scene: 'slotCreatedBeforeReplay',
    finds: ['outcome'],
    breaks: () => {
      replace(
        predatesBecause,
        (real) => (ledger, followed, local) => real(ledger, { ...followed, position: 0n }, local),
      );
    },
  },
  {
    name: 'S2.1.1: two_phase_at is not compared',
    firstSeed: 8,
    scene: 'twoPhaseBeginsLate',
    finds: ['outcome'],
    breaks: () => {
      replace(twoPhaseBecause, () => () => null);
    },
  },
];
