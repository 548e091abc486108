import type { Metric } from './metric.ts';

export const certificateMetrics: readonly Metric[] = [
  {
    name: 'slotkeeper_certificate_expiry_timestamp_seconds',
    help: 'When each certificate in use expires, in seconds since 1970.',
    type: 'gauge',
    labels: ['setting'],
    samples: ({ certificates }) =>
      certificates.map(({ setting, notAfterMs }) => ({ labels: { setting }, value: notAfterMs / 1_000 })),
  },
];
