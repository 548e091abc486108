import { onceForEach } from '../base/once.ts';
import { leaderName, type ClusterKeys } from '../domain/cluster.ts';
import {
  invalidationAlarmSeconds,
  safeWalBytes,
  secondsToInvalidation,
  type ConsumerReport,
} from '../domain/consumer.ts';
import { maxKnownLsn } from '../domain/lsn.ts';
import { currentStatus } from './members.ts';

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
  return consumersAmong(keys, (reports) => reports);
}

/** Those whose slots will soon be invalidated. */
export function endangeredConsumersIn(keys: ClusterKeys): readonly Consumer[] {
  return consumersAmong(keys, limited).filter(isNearInvalidation);
}

/** The slots whose consumers would hold up a shutdown of the primary. */
export function stalledConsumersIn(keys: ClusterKeys): readonly string[] {
  return consumersIn(keys).flatMap(({ slot, isStalled }) => (isStalled === true ? [slot] : []));
}

type Reports = ReadonlyMap<string, ConsumerReport>;

const limited = onceForEach(
  (reports: Reports): Reports => new Map([...reports].filter(([, { invalidAt }]) => invalidAt !== null)),
);

function consumersAmong(keys: ClusterKeys, select: (reports: Reports) => Reports): readonly Consumer[] {
  const key = keys.members.get(leaderName(keys) ?? '');
  const leader = key?.session == null ? null : key.value;
  if (leader?.xlogLocation == null) return [];
  const status = currentStatus(keys);
  const end = maxKnownLsn(leader.xlogLocation, status?.optime);
  const consumers = [...select(leader.extras?.consumers ?? new Map())].map(([slot, report]): Consumer => {
    // A position is compared with the end of the WAL from the same key, because the two keys are written at different times.
    const [position, endThen] =
      status?.slots.has(slot) === true
        ? [status.slots.get(slot), status.optime]
        : [leader.slots.get(slot)?.position, leader.xlogLocation];
    // V8 is slow to add fields after a spread, so it comes last.
    return {
      slot,
      lagBytes: position == null || endThen === null ? null : Math.max(0, Number(endThen - position)),
      safeBytes: safeWalBytes(report, end),
      secondsLeft: secondsToInvalidation(report, end),
      ...report,
    };
  });
  return consumers.sort((a, b) => (a.slot < b.slot ? -1 : 1));
}

export function isNearInvalidation({ secondsLeft }: Consumer): boolean {
  return secondsLeft !== null && secondsLeft < invalidationAlarmSeconds;
}
