import { sizeText } from '../base/size.ts';
import { currentStatus } from '../cluster/members.ts';
import { leaderName, type ClusterKeys } from '../domain/cluster.ts';
import {
  invalidationAlarmSeconds,
  safeWalBytes,
  secondsToInvalidation,
  type ConsumerReport,
} from '../domain/consumer.ts';
import { maxLsn } from '../domain/lsn.ts';
import { duration } from './words/said.ts';

/** The consumer of one logical slot on the primary. Each figure is null if it is not known or does not apply. */
export interface Consumer extends ConsumerReport {
  readonly slot: string;
  /** WAL that the consumer has not confirmed. */
  readonly lagBytes: number | null;
  /** WAL that can still be written before the slot exceeds `max_slot_wal_keep_size`. */
  readonly safeBytes: number | null;
  readonly secondsLeft: number | null;
}

/** The consumers as the leader reports them, sorted by slot. Empty without a leader, or if its agent is too old to report them. */
export function consumersIn(keys: ClusterKeys): readonly Consumer[] {
  const key = keys.members.get(leaderName(keys) ?? '');
  const leader = key?.session == null ? null : key.value;
  if (leader?.xlogLocation == null) return [];
  const status = currentStatus(keys);
  const end = maxLsn(leader.xlogLocation, status?.optime ?? 0n);
  const consumers = [...(leader.extras?.consumers ?? [])].map(([slot, report]): Consumer => {
    // A position is compared with the end of the WAL from the same key, because the two keys are written at different times.
    const [position, endThen] =
      status?.slots.has(slot) === true
        ? [status.slots.get(slot), status.optime]
        : [leader.slots.get(slot)?.position, leader.xlogLocation];
    return {
      ...report,
      slot,
      lagBytes: position == null || endThen === null ? null : Math.max(0, Number(endThen - position)),
      safeBytes: safeWalBytes(report, end),
      secondsLeft: secondsToInvalidation(report, end),
    };
  });
  return consumers.sort((a, b) => (a.slot < b.slot ? -1 : 1));
}

export function isNearInvalidation({ secondsLeft }: Consumer): boolean {
  return secondsLeft !== null && secondsLeft < invalidationAlarmSeconds;
}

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
  if (secondsLeft === null) return `not expected (${room})`;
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
