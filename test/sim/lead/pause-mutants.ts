import { planRelease } from '../../../src/manage/plan/release.ts';
import { acknowledgedPause } from '../../../src/manage/plan/saved-config.ts';
import { isComingBack } from '../../../src/manage/plan/withheld-bid.ts';
import { leadAfterNotes } from '../../../src/manage/view/lead-memory.ts';
import { hasStoppedFencingAfter, unfencedAfter, unfencedLeader } from '../../../src/manage/view/unfenced.ts';
import { leaseToRelease } from '../../../src/manage/view/write-guard.ts';
import { act } from '../../../src/turn/intent.ts';
import { isPaused } from '../../../src/turn/select.ts';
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
