import { ownCandidacy } from '../../../src/manage/plan/race.ts';
import { beyondAtPromotion, estimatedBeyond } from '../../../src/slots/view/positions.ts';
import { isReadDue, unreadBecause } from '../../../src/slots/view/reads.ts';
import { toldRemoteSlots } from '../../../src/slots/view/remote-slots.ts';
import { isStalled, needsSecondAdvance } from '../../../src/slots/view/stalled.ts';
import { verdictsOf } from '../../../src/slots/view/verdict.ts';
import { replace } from '../breakable.ts';
import { aheadOfConsumers, withoutGaps } from '../mutants.ts';
import type { LeadMutant } from './lead-mutants.ts';

/** Rules of slots that are broken while leaders change. */
export const leadSlotMutants: readonly LeadMutant[] = [
  {
    name: 'S9: clients write before the positions of consumers are passed',
    scene: 'consumerIsAhead',
    finds: ['S9'],
    breaks: () => {
      replace(beyondAtPromotion, () => () => null);
    },
  },
  {
    name: 'S9: a site that takes over writes before the positions that consumers have from the lost one',
    scene: 'siteLost',
    finds: ['S9'],
    breaks: () => {
      replace(toldRemoteSlots, (real) => (view, look) => {
        const told = real(view, look);
        return { ...told, ceiling: told.remote.end };
      });
      replace(estimatedBeyond, () => () => null);
    },
  },
  {
    name: 'S1: a slot on a standby is moved past its consumer',
    scene: 'leadersGoWithSlots',
    finds: ['S1'],
    sabotage: { ports: aheadOfConsumers },
  },
  {
    name: 'S2: every slot on a standby is called ready',
    firstSeed: 9,
    scene: 'leadersGoWithSlots',
    finds: ['S2'],
    breaks: () => {
      replace(verdictsOf, (real) => (view) => real(view).map((each) => ({ ...each, verdict: { kind: 'ready' } })));
    },
  },
  {
    name: 'S2.25: a copy at the position of its consumer is never advanced again',
    scene: 'copyStartsEarly',
    finds: ['outcome'],
    breaks: () => {
      replace(needsSecondAdvance, () => () => false);
      // Reading a copy advances it too.
      replace(isReadDue, () => () => false);
      replace(unreadBecause, () => () => null);
    },
  },
  {
    name: 'S2.25: a copy that no advance makes ready is kept',
    scene: 'copyCannotCatchUp',
    finds: ['outcome'],
    breaks: () => {
      replace(isStalled, () => () => false);
    },
  },
  {
    name: 'a member that can lead says that it could not take over',
    scene: 'outlookComesTrue',
    finds: ['outcome'],
    breaks: () => {
      replace(ownCandidacy, () => () => ({ unfit: 'it is broken' }));
    },
  },
  {
    name: 'S3: the loss of a slot is not put on record',
    scene: 'slotGoesWithItsLeader',
    finds: ['S3'],
    sabotage: { ports: withoutGaps },
  },
];
