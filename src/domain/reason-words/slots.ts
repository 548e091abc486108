import { listed } from '../../base/listed.ts';
import { sizeText } from '../../base/size.ts';
import { heartbeat } from '../heartbeat.ts';
import { formatLsn, type Lsn } from '../lsn.ts';
import type { Cause, Say } from './cause.ts';

type GateList = 'synchronized_standby_slots' | 'pg_failover_slots.standby_slot_names';

const drillFindings = {
  different: "in the last drill, its output differed from the primary's",
  not_usable: 'in the last drill, it was not usable after the promotion',
  unknown: 'the result of the last drill cannot be read',
} as const;

/** Why a slot is not usable on a server (S2), or is not kept there. */
export const slotReasons = {
  /** A reason that another member has published: its text, with its code and the command that fixes it if there are any. */
  told: ({ text }: { readonly as: string | null; readonly text: string; readonly command?: string }) => text,

  not_created: () => 'not created yet',
  not_created_by_leader: () => 'not created: this member does not hold the leader key',
  awaits_publications: ({
    database,
    publications,
  }: {
    readonly database: string;
    readonly publications: readonly string[];
  }) =>
    `it is created once the database ${database} has the publication${publications.length === 1 ? '' : 's'} ${listed(publications, 'and', 5)}`,
  being_created: () => 'it is being created, and waits for the running transactions to end',
  no_wal_reserved: () => 'it reserves no WAL until it is used for the first time',
  temporary: () => 'it is a temporary slot',
  no_position: () => 'it has no position yet',

  /** `on` null: on the primary, reported by its own agent. */
  invalidated: ({ on, by }: { readonly on: 'here' | 'primary' | null; readonly by: string }) =>
    `PostgreSQL invalidated it${on === null ? '' : on === 'here' ? ' here' : ' on the primary'}: ${by}`,
  wal_removed: () => 'its WAL was removed',
  wal_missing: ({ restartLsn }: { readonly restartLsn: Lsn | null }) =>
    `some WAL from its restart position ${restartLsn === null ? '?' : formatLsn(restartLsn)} is not on this standby`,
  changes_lost: ({ why, from }: { readonly why: string; readonly from: Lsn }) =>
    `${why}; changes from ${formatLsn(from)} on`,

  unprotected: mendedByCommand('no standby has it, and the next failover loses it'),
  excluded: ({ by }: { readonly by: string; readonly command: string }) =>
    `${by} leaves it out, so the next failover loses it`,
  table_sync: ({ isCopying }: { readonly isCopying: boolean }) =>
    isCopying
      ? 'a subscription is copying a table, and would start that copy again'
      : 'a subscription needs it to finish synchronizing a table, and it is not ready on the standby',
  last_copy: () => 'the primary has lost this slot, and its consumer can resume on this copy after a switchover',
  not_on_primary: () => 'the primary has no protected slot of this name',
  consumers_own: () =>
    'a consumer created it directly on this standby; no other member has it, and slotkeeper does not change it',
  name_taken_by_consumer: () => 'a consumer has created a slot of the same name on this standby',
  name_taken_by_physical: mendedByCommand('a physical slot here has the same name'),
  other_slot: ({ here, primary }: { readonly here: string; readonly primary: string }) =>
    `a different slot has the same name: ${here} here, ${primary} on the primary`,
  /** `cause`: what the slot's replacement waits for. */
  replacement_waits: ({ damage, cause }: { readonly damage: Cause; readonly cause: Cause }, say: Say) =>
    `${say(damage)}; ${say(cause)}`,
  primary_had_none: () => 'it is being recreated, because the primary had no logical slot for a while',

  ahead: ({
    isRead,
    position,
    confirmed,
  }: {
    readonly isRead: boolean;
    readonly position: Lsn;
    readonly confirmed: Lsn;
  }) =>
    `${isRead ? 'its consumer has read it here: ' : ''}at ${formatLsn(position)}, while the consumer has confirmed ${formatLsn(confirmed)} on the primary`,
  far_behind: ({ bytes }: { readonly bytes: bigint }) => `the copy is ${sizeText(bytes)} of WAL behind its consumer`,
  not_replayed: ({ position, replayed }: { readonly position: Lsn; readonly replayed: Lsn }) =>
    `at ${formatLsn(position)}, while this standby has replayed only to ${formatLsn(replayed)}`,
  other_timeline: ({ timeline, primary }: { readonly timeline: number; readonly primary: number | null }) =>
    `this standby is on timeline ${timeline}, the primary on ${primary ?? 'an unknown one'}`,
  older_than_source: ({
    of,
    at,
    needs,
  }: {
    readonly of: 'position' | 'restart position';
    readonly at: Lsn;
    readonly needs: Lsn;
  }) => `it predates the slot on the primary: its ${of} ${formatLsn(at)} must reach ${formatLsn(needs)}`,
  /** `until` null: the local value is unknown. */
  two_phase_at_differs: ({ until }: { readonly until: Lsn | null }) =>
    until === null
      ? "its two_phase_at cannot be read from its state file, and may differ from the primary's"
      : `it lacks the primary's two_phase_at, so a transaction prepared before ${formatLsn(until)} may be lost; its restart position must reach that position`,

  /** `unknown`: the stored result cannot be read. */
  drill_failed: ({
    outcome,
    message,
  }: {
    readonly outcome: 'different' | 'not_usable' | 'unknown';
    readonly message: string;
  }) => `${drillFindings[outcome]}: ${message}`,

  not_read: ({ message }: { readonly message: string | null }) =>
    `PostgreSQL has not read its WAL on this standby recently${message === null ? '' : `: ${message}`}`,
  decoding_fails: ({ message }: { readonly message: string }) => `PostgreSQL cannot decode it here: ${message}`,
  past_wal_limit: ({
    start,
    held,
    allowed,
  }: {
    readonly start: Lsn;
    readonly held: bigint;
    readonly allowed: bigint;
  }) =>
    `the next checkpoint invalidates it: it retains ${sizeText(held)} of WAL from ${formatLsn(start)}, and max_slot_wal_keep_size allows ${sizeText(allowed)}`,
  former_primary: ({ timeline, newest }: { readonly timeline: number; readonly newest: number }) =>
    `this server is a former primary on timeline ${timeline}, and the cluster has continued on timeline ${newest}`,

  file_unreadable: ({ path }: { readonly path: string }) =>
    `it needs ${path}, for which the server's user lacks a permission`,
  /** `slots`: the names in `setting` that would never confirm a change. */
  gate_blocks: ({ setting, slots }: { readonly setting: GateList; readonly slots: readonly string[] }) =>
    `its consumer would stall after a promotion: ${setting} on this standby lists ${listed(slots, 'and', 5)}, which no other standby would stream through`,
  /** The same, if the list would be sound after a switchover. */
  gate_awaits_primary: ({ setting, slots }: { readonly setting: GateList; readonly slots: readonly string[] }) =>
    `its consumer would stall after a failover until the former primary is back: ${setting} on this standby lists ${listed(slots, 'and', 5)}`,

  not_here: ({ cause }: { readonly cause: Cause | null }, say: Say) =>
    `not on this standby yet${cause === null ? '' : `: ${say(cause)}`}`,
  restart_not_allowed: () => 'copying it requires a restart, which failover_slots.restart does not allow',
  commits_would_wait: () => 'copying it requires a restart of this standby, during which commits may wait',
  copy_failed: ({ message }: { readonly message: string }) => message,

  plugin_not_listed: ({ plugin }: { readonly plugin: string }) =>
    `this server refuses the output plugin ${plugin}: output_plugin_libraries does not list it`,
  plugin_not_installed: ({ plugin }: { readonly plugin: string }) =>
    `the output plugin ${plugin} is not installed on this server`,

  template_missing: () => 'the template slot, from which new slots are copied, does not exist here yet',
  template_damaged: ({ template, cause }: { readonly template: string; readonly cause: Cause }, say: Say) =>
    `the template slot ${template} is being recreated: ${say(cause)}`,
  template_being_created: ({ template }: { readonly template: string }) =>
    `the template slot ${template} is being created, and waits for the transactions running on the primary to end`,
  older_than_template: (data: OlderThanTemplate) => olderThanTemplate(data),
  /** `fileCopy`: whether it may be copied by file instead, or why that failed. */
  older_than_template_waits: (
    data: OlderThanTemplate & { readonly fileCopy: 'allowed' | 'not_allowed' | { readonly failed: string } },
  ) => {
    const { fileCopy } = data;
    const way =
      fileCopy === 'allowed'
        ? 'or by a file copy'
        : fileCopy === 'not_allowed'
          ? 'or when you allow a restart with failover_slots.restart'
          : `and a file copy failed: ${fileCopy.failed}`;
    return `${olderThanTemplate(data)}, ${way}; to advance an idle consumer, write a heartbeat to its database: ${heartbeat}`;
  },
};

/** The text of a reason whose `command` fixes it. The command is a field of its own, ready to run. */
function mendedByCommand(text: string): (data: { readonly command: string }) => string {
  return () => text;
}

interface OlderThanTemplate {
  readonly template: string;
  readonly position: Lsn;
  readonly templatePosition: Lsn;
}

function olderThanTemplate({ template, position, templatePosition }: OlderThanTemplate): string {
  return `it is older than the template slot ${template}; it is copied when its consumer, now at ${formatLsn(position)}, passes ${formatLsn(templatePosition)}`;
}
