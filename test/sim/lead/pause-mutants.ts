import { act } from '../../../src/plan/intent.ts';
import { planRelease } from '../../../src/plan/lead/release.ts';
import { acknowledgedPause } from '../../../src/plan/lead/saved-config.ts';
import { isComingBack } from '../../../src/plan/lead/withheld-bid.ts';
import { leadAfterNotes } from '../../../src/view/lead/lead-memory.ts';
import { leaseToRelease } from '../../../src/view/lead/lease.ts';
import { hasStoppedFencingAfter, unfencedAfter, unfencedLeader } from '../../../src/view/lead/unfenced.ts';
import { isPaused } from '../../../src/view/select.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

const finds = ['two primaries'] as const;

export const pauseMutants: readonly LeadMutant[] = [
  {
    name: 'L10: an unfenced leader is replaced after a timeout',
    scene: 'resumedWithoutLeader',
    finds,
    breaks: () => replace(unfencedLeader, () => () => null),
  },
  {
    name: 'L10: a leader stops fencing before that is on record',
    scene: 'pauseNeverRecorded',
    finds,
    breaks: () => replace(hasStoppedFencingAfter, () => isPaused),
  },
  {
    name: 'L10: a leader acknowledges the pause while it still fences',
    scene: 'consulStoppedAfterPause',
    finds: ['outcome'],
    breaks: () => replace(acknowledgedPause, () => isPaused),
  },
  {
    name: 'L10: a release beside a running primary removes the record',
    scene: 'keyReleasedInPause',
    finds,
    breaks: () =>
      replace(
        planRelease,
        (real) => (view) =>
          real(view).map((intent) =>
            intent.kind === 'act' && intent.action.kind === 'release_leader'
              ? act({ ...intent.action, ...leaseToRelease(view) })
              : intent,
          ),
      ),
  },
  {
    name: 'L10: a deleted record is forgotten',
    scene: 'leaseKeyDeletedInPause',
    finds,
    breaks: () => replace(unfencedAfter, (real) => (view) => (view.consul.keys?.lease === null ? null : real(view))),
  },
  {
    name: 'L8: a former leader bids before its server has recovered',
    scene: 'rebootedInPause',
    finds: ['outcome'],
    breaks: () => replace(isComingBack, () => () => false),
  },
  {
    name: 'L1: a restarted agent forgets a requested promotion',
    scene: 'agentRestartedInPromotion',
    finds: ['outcome'],
    breaks: () => replace(leadAfterNotes, (real) => (view, notes) => ({ ...real(view, notes), isPromoting: false })),
  },
];
