import { gateReport } from '../../slots/plan/standby-gate.ts';
import { type Metric, single } from './metric.ts';

/** The gate, on the primary; no samples where none is kept. */
export const gateMetrics: readonly Metric[] = [
  single(
    'gauge',
    'slotkeeper_gate_enforced',
    'On the primary: 1 if consumers are made to wait until standbys have a change.',
    ({ view }) => {
      const report = gateReport(view);
      return report === null ? null : report.enforcedBy !== null;
    },
  ),
  single(
    'gauge',
    'slotkeeper_gate_slots',
    'On the primary: physical slots that consumers wait for.',
    ({ view }) => gateReport(view)?.slots.length ?? null,
  ),
  {
    name: 'slotkeeper_gate_left_out',
    help: 'On the primary: 1 for each configured physical slot that consumers do not wait for.',
    type: 'gauge',
    labels: ['slot'],
    samples: ({ view }) =>
      [...(gateReport(view)?.leftOut.keys() ?? [])].map((slot) => ({ labels: { slot }, value: 1 })),
  },
];
