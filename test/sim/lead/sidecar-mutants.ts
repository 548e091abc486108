import { whyNoRestart } from '../../../src/slots/view/method.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

export const sidecarMutants: readonly LeadMutant[] = [
  {
    name: 'S2: a standby is stopped for a file copy although its agent cannot start it',
    scene: 'copyWithoutRestart',
    finds: ['outcome'],
    breaks: () => replace(whyNoRestart, () => () => null),
  },
];
