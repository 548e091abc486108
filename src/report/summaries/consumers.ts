import { sizeText } from '../../base/size.ts';
import type { Consumer } from '../../cluster/consumers.ts';
import { duration } from '../words/said.ts';

/** For example `debezium at 10.0.0.7`; empty = not known. */
export function clientText({ applicationName, clientAddress }: Consumer): string {
  return [applicationName, clientAddress].filter((part) => part !== null).join(' at ');
}

const daySeconds = 86_400;

/** When the slot exceeds `max_slot_wal_keep_size`, for example `in about 40 min (2.1 GB left)`; null = no limit applies. */
export function invalidationText({ safeBytes, secondsLeft }: Consumer): string | null {
  if (safeBytes === null) return null;
  if (safeBytes === 0) return 'at the next checkpoint';
  const room = `${sizeText(safeBytes)} left`;
  // A consumer can stall at any moment, so the lack of an estimate promises nothing.
  if (secondsLeft === null) return `after ${sizeText(safeBytes)} more WAL`;
  const days = Math.round(secondsLeft / daySeconds);
  return `in about ${days > 2 ? `${days} days` : duration(secondsLeft * 1_000)} (${room})`;
}

/** For `GET /slots` and `slotkeeper slots --json`. */
export function consumerToJson(consumer: Consumer): Readonly<Record<string, unknown>> {
  return {
    slot: consumer.slot,
    connected: consumer.isConnected,
    since: new Date(consumer.sinceWallMs).toISOString(),
    since_exact: consumer.isSinceExact,
    client_addr: consumer.clientAddress,
    application_name: consumer.applicationName,
    lag_bytes: consumer.lagBytes,
    safe_wal_bytes: consumer.safeBytes,
    invalidation_seconds: consumer.secondsLeft,
  };
}
