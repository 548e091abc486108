import { replacedBecause } from '../../../src/cluster/sync.ts';
import { replacedStandbysAfter } from '../../../src/view/lead/replaced-standbys.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

export const replacedMutants: readonly LeadMutant[] = [
  {
    name: 'replaced data: identifiers are not compared',
    scene: 'standbyCopiedLately',
    finds: ['lost write'],
    breaks: () => {
      replace(replacedBecause, (real) => (keys, name, found) => real(keys, name, { ...found, id: null }));
    },
  },
  {
    name: 'replaced data: positions are not compared',
    scene: 'standbyFromSnapshot',
    finds: ['lost write'],
    breaks: () => {
      replace(replacedBecause, (real) => (keys, name, found) => real(keys, name, { ...found, position: null }));
    },
  },
  {
    name: 'replaced data: the leader never lists it again',
    scene: 'replacedAndListedAgain',
    finds: ['outcome'],
    breaks: () => {
      replace(replacedStandbysAfter, () => () => []);
    },
  },
];
