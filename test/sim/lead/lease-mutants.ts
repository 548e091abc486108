import { consentsIn } from '../../../src/cluster/witnesses.ts';
import { evictionLimit, longGrant } from '../../../src/domain/lease.ts';
import { canVouch, planLease } from '../../../src/manage/plan/extended-lease.ts';
import { isNamesakeOfHolder } from '../../../src/manage/view/former-leader.ts';
import { withLeaseEvent } from '../../../src/manage/view/lease-memory.ts';
import { listsAll, ownAfterVoucher } from '../../../src/manage/view/own-lease.ts';
import { isWitness, mayLeaseLast, mayVouch, wasAbsent, witnessed } from '../../../src/manage/view/seen-lease.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';
import { ignoreFormerServer } from './rescue-mutants.ts';

/** As beside an older agent. The waits of the extended lease would otherwise hide some broken rules. */
export function basicLease(): void {
  replace(planLease, () => () => []);
}

const finds = ['two primaries'] as const;

export const leaseMutants: readonly LeadMutant[] = [
  {
    name: 'L16: the leader ignores the short lease',
    scene: 'leaderIsolated',
    finds,
    breaks: () => replace(evictionLimit, () => () => null),
  },
  {
    name: 'L16: one consent is enough',
    scene: 'oneWitnessReachesLeader',
    finds,
    breaks: () => replace(consentsIn, () => () => new Map()),
  },
  {
    name: 'L16: a voucher does not bind its witness',
    scene: 'oneWitnessReachesLeader',
    finds,
    breaks: () =>
      replace(withLeaseEvent, (real) => (view, event) => (event.kind === 'vouching' ? view : real(view, event))),
  },
  {
    name: 'L16: candidates wait only for the lock delay',
    scene: 'sessionDestroyedUnderLongLease',
    finds,
    breaks: () => {
      ignoreFormerServer();
      replace(mayLeaseLast, () => () => false);
    },
  },
  {
    name: 'L16: a host with the name of the leader bids for it',
    scene: 'leaderReplacedUnderItsName',
    finds,
    breaks: () => replace(isNamesakeOfHolder, () => () => false),
  },
  {
    name: 'L16: nobody vouches',
    scene: 'longElection',
    finds: ['outcome'],
    breaks: () => replace(mayVouch, () => () => false),
  },
  {
    name: 'L16: a voucher counts whoever sends it',
    scene: 'replacedHostReturns',
    finds,
    breaks: () => replace(listsAll, () => () => true),
  },
  {
    name: 'L16: a change of the terms suspends the long lease',
    scene: 'outageInJoin',
    finds: ['outcome'],
    breaks: () => replace(longGrant, (real) => (own, atMs) => (own.kind === 'changing' ? null : real(own, atMs))),
  },
  {
    name: 'L16: vouchers do not count during a change of the terms',
    scene: 'outageInChangeOfTimeout',
    finds: ['outcome'],
    breaks: () =>
      replace(
        ownAfterVoucher,
        (real) =>
          (own, ...rest) =>
            own.kind === 'changing' ? own : real(own, ...rest),
      ),
  },
  {
    name: 'L16: a member is listed before it can vouch',
    scene: 'outageAfterJoinWithoutLogin',
    finds: ['outcome'],
    breaks: () => replace(canVouch, () => () => true),
  },
  {
    name: 'L16: a member vouches only once it has read that it is listed',
    scene: 'outageInJoin',
    finds: ['outcome'],
    breaks: () =>
      replace(witnessed, (real) => (view) => {
        const seen = real(view);
        return seen !== null && isWitness(view, seen.terms) ? seen : null;
      }),
  },
  {
    name: 'L16: a long absence from Consul counts as silence',
    scene: 'restoreHidesHeartbeats',
    finds,
    breaks: () => replace(wasAbsent, () => () => false),
  },
];
