import type { SlotOutcome } from '../../cluster/outlook.ts';
import { outlookOfView } from '../../plan/outlook.ts';
import { single, type Metric } from './metric.ts';

const outcomes: readonly SlotOutcome[] = ['goes_on', 'repeats', 'gap', 'lost'];

/** What happens if the primary dies now; the same on every member of the cluster. */
export const outlookMetrics: readonly Metric[] = [
  single(
    'gauge',
    'slotkeeper_failover_possible',
    'Whether a standby could take over if the primary died now.',
    ({ view }) => outlookOfView(view).successor !== null,
  ),
  {
    name: 'slotkeeper_failover_slots',
    help: 'Logical slots by what would become of them if the primary died now: goes_on, repeats, gap, lost.',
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
