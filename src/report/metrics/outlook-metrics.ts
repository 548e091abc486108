import { assessmentOfView, outlookOfView } from '../../agent/plan/outlook.ts';
import { healthCodes } from '../../cluster/assessment.ts';
import type { SlotOutcome } from '../../cluster/slot-outlook.ts';
import { type Metric, single } from './metric.ts';

const outcomes: readonly SlotOutcome[] = ['goes_on', 'repeats', 'gap', 'lost'];

/** The assessment of the cluster, and what happens if the primary dies now; the same on every member. */
export const outlookMetrics: readonly Metric[] = [
  single(
    'gauge',
    'slotkeeper_cluster_health',
    'The exit status of slotkeeper status --check: 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN.',
    ({ view }) => healthCodes[assessmentOfView(view).health],
  ),
  single('gauge', 'slotkeeper_members_missing', 'Expected members whose agents are not in Consul.', ({ view }) => {
    const { health, missing } = assessmentOfView(view);
    return health === 'unknown' ? null : missing.length;
  }),
  single(
    'gauge',
    'slotkeeper_failover_possible',
    'Whether a standby could take over if the primary died now.',
    ({ view }) => outlookOfView(view).successor !== null,
  ),
  {
    name: 'slotkeeper_failover_slots',
    help: 'Logical slots by their outcome if the primary died now: goes_on, repeats, gap, lost.',
    type: 'gauge',
    labels: ['outcome'],
    samples: ({ view }) => {
      const { successor, slots, slotsUnknown } = outlookOfView(view);
      if (successor === null || slotsUnknown !== null) return [];
      return outcomes.map((outcome) => ({
        labels: { outcome },
        value: slots.filter((slot) => slot.outcome === outcome).length,
      }));
    },
  },
];
