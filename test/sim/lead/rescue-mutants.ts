import { rescueIn } from '../../../src/cluster/rescue.ts';
import { planSyncRestore } from '../../../src/manage/plan/failed-handover.ts';
import { formerServerToAsk } from '../../../src/manage/view/former-leader.ts';
import { unrecordedBecause } from '../../../src/manage/view/no-record.ts';
import { withFormerRole } from '../../../src/manage/view/vacancy.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

/** Breaks L8.12. As a last defence against a second primary, that rule also hides the loss of some others. */
export const ignoreFormerServer = (): void => replace(withFormerRole, () => (view) => view);

export const rescueMutants: readonly LeadMutant[] = [
  {
    name: 'L2.3: an empty Consul is permission to lead',
    scene: 'standbysBesideUnmanagedPrimary',
    finds: ['two primaries', 'lost write'],
    breaks: () => replace(unrecordedBecause, () => () => null),
  },
  {
    name: 'L2.3: a former primary does not wait for its heirs',
    scene: 'emptyConsulBootInOrder',
    finds: ['lost write'],
    breaks: () =>
      replace(unrecordedBecause, (real) => (view) => {
        const why = real(view);
        return why?.code === 'no_leader_record' && why.members.length > 0 ? null : why;
      }),
  },
  {
    name: 'L8.12: the answer of a running primary is ignored',
    scene: 'standbysReturnFromEmptyConsul',
    finds: ['two primaries'],
    breaks: ignoreFormerServer,
  },
  {
    name: 'L8.12: only the sender of a stream is asked',
    scene: 'standbysBootBesideUnfencedPrimary',
    finds: ['two primaries'],
    breaks: () =>
      replace(
        formerServerToAsk,
        (real) => (view) => (view.local.look?.receiver?.status === 'streaming' ? real(view) : null),
      ),
  },
  {
    name: 'L2.11: status prints no command',
    scene: 'synchronousLeaderLostWithConsul',
    finds: ['outcome'],
    breaks: () => replace(rescueIn, () => () => null),
  },
  {
    name: 'L5.16: the key sync is not restored after a crash in the promotion',
    scene: 'serverDiesInPromotion',
    finds: ['outcome'],
    breaks: () => replace(planSyncRestore, () => () => []),
  },
];
