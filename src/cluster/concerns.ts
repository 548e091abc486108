import { listed } from '../base/listed.ts';
import { sizeText } from '../base/size.ts';
import { leaderName, type ClusterKeys, type GateReport } from '../domain/cluster.ts';
import { isMostlyConfirmed } from '../domain/consumer.ts';
import { sentenceOf } from '../domain/reason.ts';
import { actionOf } from '../domain/runbook/entry.ts';
import { heldReasonEntries } from '../domain/runbook/held-reasons.ts';
import { type Concern, mostNames, ofCluster } from './concern.ts';
import { configIn } from './config.ts';
import { type Consumer, endangeredConsumersIn } from './consumers.ts';
import { failoverConcerns } from './failover-concerns.ts';
import { lossConcerns } from './losses.ts';
import { lostSlots } from './lost-slots.ts';
import { memberConcerns } from './member-concerns.ts';
import { currentStatus, seesNoKeys } from './members.ts';
import { memberSlotIn } from './names.ts';
import { outlookOf } from './outlook.ts';
import { pauseConcerns } from './pause-concerns.ts';
import { releaseConcerns } from './release-concerns.ts';
import { lostTableSyncs } from './table-syncs.ts';

/** Everything that is wrong with the cluster, the worst first. */
export function concernsIn(keys: ClusterKeys): readonly Concern[] {
  if (seesNoKeys(keys)) return [noKeysConcern];
  return [
    ...unreadableKeys(keys),
    ...failoverConcerns(keys, outlookOf(keys)),
    ...pauseConcerns(keys),
    ...lostSlots(keys),
    ...lostTableSyncs(keys),
    ...lossConcerns(keys),
    ...consumerConcerns(keys),
    ...absentSlots(keys),
    ...gateConcerns(keys, currentStatus(keys)?.extras?.gate ?? null),
    ...memberConcerns(keys),
    ...releaseConcerns(keys),
  ].toSorted((a, b) => rankOf(a) - rankOf(b));
}

/** What has happened comes before what a failover would do. What a member reports follows, because it may concern only a spare. */
function rankOf({ subject, state, isCritical, isInOutlook, isReported }: Concern): number {
  if (isCritical === true) return isInOutlook === true ? 1 : 0;
  if (subject === 'streams' || subject === 'leader_host_failed') return 2;
  if (isReported === true || subject === 'slots') return 5;
  if (state === 'error') return 3;
  return isInOutlook === true && subject !== 'pause' ? 4 : 6;
}

const noKeysConcern: Concern = {
  ...ofCluster('keys', 'error', sentenceOf({ code: 'no_keys' }), actionOf(heldReasonEntries.no_keys)),
  code: 'no_keys',
};

function unreadableKeys(keys: ClusterKeys): readonly Concern[] {
  const { initialize, leader, status, history, slotHistory, terms, removals, roster, leaderHistory } = keys;
  return [initialize, leader, status, history, slotHistory, terms, removals, roster, leaderHistory].flatMap((key) =>
    key?.problem == null ? [] : [ofCluster('key', 'error', key.problem)],
  );
}

function absentSlots(keys: ClusterKeys): readonly Concern[] {
  const extras = currentStatus(keys)?.extras ?? null;
  const isStandbyCluster = keys.members.get(leaderName(keys) ?? '')?.value?.role === 'standby_leader';
  if (extras === null || isStandbyCluster) return [];
  const names = [...(configIn(keys)?.slots ?? [])]
    .filter(([name, { type }]) => type === 'logical' && !extras.logical.has(name) && !extras.lost.has(name))
    .map(([name]) => name);
  const found = `declared but not created on the primary: ${listed(names, 'and', mostNames)}`;
  return names.length === 0 ? [] : [{ ...ofCluster('declared slot', 'warning', found), names }];
}

function consumerConcerns(keys: ClusterKeys): readonly Concern[] {
  const byCause = Map.groupBy(endangeredConsumersIn(keys), (consumer) => retentionFix(keys, consumer));
  return [...byCause].map(([cause, near]): Concern => {
    const lags = near.map(({ slot, lagBytes }) =>
      lagBytes === null ? slot : `${slot} (${sizeText(lagBytes)} behind)`,
    );
    const found = `max_slot_wal_keep_size will soon invalidate ${listed(lags, 'and', mostNames)}`;
    const fix = `${cause}; to gain time, raise \`max_slot_wal_keep_size\``;
    const names = near.map(({ slot }) => slot);
    return { ...ofCluster('consumer', 'error', found, fix), code: 'consumer_behind', names };
  });
}

/** The keys show whether the consumer is the cause. Only the leader's own problem can name a transaction. */
function retentionFix(keys: ClusterKeys, { slot, isConnected }: Consumer): string {
  const status = currentStatus(keys);
  const positions = {
    restart: status?.extras?.logical.get(slot)?.restartLsn ?? null,
    confirmed: status?.slots.get(slot) ?? null,
    end: status?.optime ?? null,
  };
  if (isMostlyConfirmed(positions)) {
    const look = 'look for an open or prepared transaction on the primary';
    return isConnected ? `the consumer keeps up, so ${look}` : `start the consumer, and ${look}`;
  }
  const problems = keys.members.get(leaderName(keys) ?? '')?.value?.extras?.problems ?? [];
  if (isConnected && problems.includes('gate_waits')) return 'consumers wait for a standby, so fix gate_waits first';
  return 'start the consumer, or find out why it is slow';
}

/** It is no fault if a cascaded standby is left out: consumers never wait for it. */
function gateConcerns(keys: ClusterKeys, gate: GateReport | null): readonly Concern[] {
  if (gate === null) return [];
  if (gate.enforcedBy === null) {
    const fix = 'upgrade to PostgreSQL 17, or load pg_failover_slots on every member';
    return [ofCluster('gate', 'warning', 'the primary cannot make consumers wait for standbys', fix)];
  }
  const cascadedSlots = new Set(cascadedStandbys(keys).map((name) => memberSlotIn(keys, name)));
  const leftOut = [...gate.leftOut].filter(([slot]) => !cascadedSlots.has(slot));
  if (leftOut.length === 0) return [];
  const found = `consumers do not wait for ${listed(leftOut.map(([slot, why]) => `${slot} (${why})`))}`;
  const fix = 'start these standbys, or check why they are behind';
  return [{ ...ofCluster('gate', 'warning', found, fix), names: leftOut.map(([slot]) => slot) }];
}

/** The members that are known to stream from another member than the leader. */
function cascadedStandbys(keys: ClusterKeys): readonly string[] {
  const cascaded = [...keys.members].filter(([, { value }]) => {
    const upstream = value?.extras?.upstream ?? null;
    return upstream !== null && upstream !== leaderName(keys);
  });
  return cascaded.map(([name]) => name);
}
