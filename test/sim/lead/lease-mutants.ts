import { consentsIn } from '../../../src/cluster/lease.ts';
import { planLease } from '../../../src/plan/lead/lease.ts';
import { withLeaseEvent } from '../../../src/view/lead/lease-memory.ts';
import { evictionLimit } from '../../../src/view/lead/own-lease.ts';
import { mayLeaseLast, mayVouch } from '../../../src/view/lead/seen-lease.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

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
    breaks: () => replace(mayLeaseLast, () => () => false),
  },
  {
    name: 'L16: nobody vouches',
    scene: 'longElection',
    finds: ['outcome'],
    breaks: () => replace(mayVouch, () => () => false),
  },
];
