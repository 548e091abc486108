import { type ConsumerReport, safeWalBytes, secondsToInvalidation } from '../../domain/consumer.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { ownConsumers } from '../../slots/plan/consumer-reports.ts';
import type { Metric } from './metric.ts';

/** The consumers of logical slots. Only the primary's agent has samples. */
export const consumerMetrics: readonly Metric[] = [
  perConsumer(
    'slotkeeper_slot_consumer_connected',
    'On the primary: 1 if a replication connection holds the slot.',
    ({ isConnected }) => Number(isConnected),
  ),
  perConsumer(
    'slotkeeper_slot_consumer_since_timestamp_seconds',
    'On the primary: when the consumer connected or disconnected, or when the agent first saw it in that state.',
    ({ sinceWallMs }) => sinceWallMs / 1_000,
  ),
  {
    name: 'slotkeeper_slot_consumer_info',
    help: 'On the primary: always 1; the labels name the client that is connected to the slot.',
    type: 'gauge',
    labels: ['slot', 'client_addr', 'application_name'],
    samples: ({ view }) =>
      [...ownConsumers(view)]
        .filter(([, { isConnected }]) => isConnected)
        .map(([slot, { clientAddress, applicationName }]) => ({
          labels: { slot, client_addr: clientAddress ?? '', application_name: applicationName ?? '' },
          value: 1,
        })),
  },
  perConsumer(
    'slotkeeper_slot_safe_wal_bytes',
    'On the primary: WAL that can be written before the slot exceeds max_slot_wal_keep_size; absent without that limit.',
    safeWalBytes,
  ),
  perConsumer(
    'slotkeeper_slot_invalidation_seconds',
    'On the primary: estimated time until the slot exceeds max_slot_wal_keep_size; absent while it is not falling behind.',
    secondsToInvalidation,
  ),
];

function perConsumer(name: string, help: string, valueOf: (report: ConsumerReport, end: Lsn) => number | null): Metric {
  return {
    name,
    help,
    type: 'gauge',
    labels: ['slot'],
    samples: ({ view }) =>
      [...ownConsumers(view)].flatMap(([slot, report]) => {
        const value = valueOf(report, view.local.look?.currentLsn ?? 0n);
        return value === null ? [] : [{ labels: { slot }, value }];
      }),
  };
}
