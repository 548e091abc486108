import { finalPosition } from '../../../src/slots/plan/unverified.ts';
import { inheritedWindows } from '../../../src/slots/view/inherited-windows.ts';
import { successorsOf } from '../../../src/slots/view/successors.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

export const successionMutants: readonly LeadMutant[] = [
  {
    name: 'S9.16: a successor without a status is taken to have written nothing',
    scene: 'successorCutOffInFailover',
    finds: ['S9'],
    breaks: () => {
      replace(successorsOf, () => () => []);
    },
  },
  {
    name: "S9.16: a leader's final position also clears its successor's consumers",
    scene: 'successorCutOffInSwitchover',
    finds: ['outcome'],
    breaks: () => {
      replace(
        finalPosition,
        () =>
          (_view, _look, { optime }) =>
            optime,
      );
    },
  },
  {
    name: 'S9.17: only the successor itself checks its skip window',
    scene: 'successorAgentDiesBehindBarrier',
    finds: ['outcome'],
    breaks: () => {
      replace(inheritedWindows, () => () => []);
    },
  },
  {
    name: 'S9.17: every window that its successor has not recorded is a gap',
    scene: 'successorLostAfterSkip',
    finds: ['outcome'],
    breaks: () => {
      replace(
        inheritedWindows,
        (real) => (view, look) => real(view, look)?.map((each) => ({ ...each, commits: 'some' })) ?? null,
      );
    },
  },
];
