import { heartbeat } from '../heartbeat.ts';
import { formatLsn, type Lsn } from '../lsn.ts';
import type { Xid } from '../xid.ts';

/** What a standby lacks to serve logical slots: protected catalog rows (FACTS 2), a start to decode from, synchronisation. */
export const standbyReasons = {
  tagged: ({ tag }: { readonly tag: 'nofailover' | 'nostream' }) => `this member is tagged ${tag}`,
  standby_cluster: () => 'this is a standby cluster',
  upstream_tagged: ({ upstream }: { readonly upstream: string }) =>
    `${upstream}, which this member streams from, is tagged nostream`,

  agent_started: () => 'the agent has just started',
  snapshot_missing: ({ snapshot }: { readonly snapshot: string }) =>
    `decoding may start too late: the snapshot ${snapshot} is not here, and restart_lsn has not moved yet`,
  mappings_unchecked: () => 'its WAL is being checked for catalog rewrites',
  mappings_missing: ({ message }: { readonly message: string }) => `could not rebuild pg_logical/mappings: ${message}`,
  type_not_loadable: ({ type, message }: { readonly type: string; readonly message: string }) =>
    `its consumer would fail here at a value of type ${type}: ${message}`,

  no_catalog_xmin: () => 'it has no catalog_xmin yet, so it does not keep VACUUM from removing catalog rows',
  protection_not_confirmed: () =>
    'the primary has not yet confirmed that it keeps the catalog rows that this copy needs',
  catalog_rows_older: ({ catalogXmin, from }: { readonly catalogXmin: Xid; readonly from: Xid }) =>
    `VACUUM may have removed catalog rows that it needs: its catalog_xmin ${catalogXmin} is older than ${from}, from which the primary is known to keep them`,
  primary_status_unknown: () => "the primary's status is not known",
  feedback_off: () => 'hot_standby_feedback is off here',
  no_physical_slot: ({ member }: { readonly member: string }) =>
    `${member} streams without a physical slot (primary_slot_name)`,
  upstream_unknown: ({ member }: { readonly member: string }) => `it is not known where ${member} streams from`,
  no_feedback_received: ({
    slot,
    upstream,
    isMissing,
  }: {
    readonly slot: string;
    readonly upstream: string;
    readonly isMissing?: true;
  }) =>
    isMissing === true
      ? `${upstream} has no physical slot ${slot}`
      : `the physical slot ${slot} on ${upstream} has no catalog_xmin from hot_standby_feedback yet`,
  link_invalidated: ({
    slot,
    upstream,
    by,
  }: {
    readonly slot: string;
    readonly upstream: string;
    readonly by: string;
  }) => `the physical slot ${slot} on ${upstream} is invalidated (${by}) and protects no catalog rows`,
  link_protects_less: ({
    slot,
    upstream,
    from,
  }: {
    readonly slot: string;
    readonly upstream: string;
    readonly from: Xid;
  }) =>
    `VACUUM may have removed catalog rows that it needs: the physical slot ${slot} on ${upstream} keeps them only from xid ${from}`,
  circular_replication: () => 'the members stream from each other in a circle',

  not_synchronised: () => 'PostgreSQL has not synchronized it to this standby yet',
  synchronisation_stopped: ({
    lacking,
    orphans,
  }: {
    readonly lacking: readonly string[];
    readonly orphans: readonly string[];
  }) => {
    const needs = lacking.length > 0 ? [`needs ${lacking.join(', ')}`] : [];
    const stopped = orphans.length > 0 ? [`is blocked by slots that it did not create: ${orphans.join(', ')}`] : [];
    return `PostgreSQL's slot synchronization ${[...needs, ...stopped].join(' and ')}`;
  },
  /** `skipped`: `slotsync_skip_reason`, PostgreSQL 19 and later. */
  not_persistent: ({ skipped }: { readonly skipped: string | null }) =>
    `PostgreSQL has not made it persistent yet${skipped === null ? '' : `: slotsync_skip_reason is ${skipped}`}`,
  /** `wal` and `catalogRows`: the oldest that the primary's slot needs; null = this standby has it. */
  temporary_until_consumer: ({
    needs: { wal, catalogRows },
    here: { restartLsn, catalogXmin },
  }: {
    readonly needs: { readonly wal: Lsn | null; readonly catalogRows: Xid | null };
    readonly here: { readonly restartLsn: Lsn | null; readonly catalogXmin: Xid | null };
  }) => {
    const needs = [
      ...(wal === null ? [] : [`WAL from ${formatLsn(wal)}`]),
      ...(catalogRows === null ? [] : [`catalog rows from xid ${catalogRows}`]),
    ];
    const start = restartLsn === null ? 'nowhere' : formatLsn(restartLsn);
    return `temporary until its consumer advances: on the primary it needs ${needs.join(' and ')}, but here it begins at ${start} and xid ${catalogXmin ?? '?'}; to advance an idle consumer, write a heartbeat to its database: ${heartbeat}`;
  },
  not_compared: () => 'it has not been compared with the slot on the primary yet',
  published_behind: ({ position, confirmed }: { readonly position: Lsn; readonly confirmed: Lsn }) =>
    `at ${formatLsn(position)}, while the consumer has confirmed ${formatLsn(confirmed)} on the primary, as last published`,
  synchronised_ahead: ({ position, confirmed }: { readonly position: Lsn; readonly confirmed: Lsn }) =>
    `at ${formatLsn(position)}, while the consumer has confirmed ${formatLsn(confirmed)} on the primary; it blocks PostgreSQL's synchronization until the consumer passes it`,
};
