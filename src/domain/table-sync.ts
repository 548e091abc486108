import { type Command, sql } from '../base/command.ts';
import type { Lsn } from './lsn.ts';
import type { Xid } from './xid.ts';

// From PostgreSQL 14 on, a subscription makes a slot for each table that it synchronizes. It copies the table, catches up on it
// through that slot, and drops the slot. An interrupted copy starts again with a new slot. An interrupted catch-up fails forever
// without its slot, and the subscription silently skips all changes of that table meanwhile.

export const tableSyncStages = [
  /** The table is being copied. */
  'copying',
  /** The subscription needs the slot, or may: a slot without a connection does not show how far its table is. */
  'catching_up',
  /** The same, for longer than a catch-up usually takes. */
  'overdue',
  /** PostgreSQL has invalidated the slot on the primary. */
  'invalidated',
  /** A failover lost the slot while the table was last seen being copied. The copy may have ended since. */
  'interrupted',
  /** A failover lost the slot after the copy. */
  'lost',
] as const;

export type TableSyncStage = (typeof tableSyncStages)[number];

/** A table synchronization slot that the primary has, or has lost. */
export interface TableSync {
  readonly stage: TableSyncStage;
  /** When this stage began. `overdue` keeps the time of `catching_up`. */
  readonly sinceWallMs: number;
  readonly database: string;
  readonly plugin: string;
  readonly failover: boolean;
  /** The confirmed position. */
  readonly position: Lsn;
  readonly catalogXmin: Xid | null;
}

const losses: Readonly<Record<TableSyncStage, string | null>> = {
  copying: null,
  catching_up: null,
  overdue: null,
  invalidated: 'PostgreSQL invalidated it, so its subscription cannot finish synchronizing a table',
  interrupted:
    'it was not on the server that was promoted; its subscription copies the table again by itself, unless the copy had just ended',
  lost: 'it was not on the server that was promoted, so its subscription cannot finish synchronizing a table',
};

/** What happened to the slot; null = the primary has it, and it is usable. */
export function lossOfTableSync({ stage }: TableSync): string | null {
  return losses[stage];
}

/** The OIDs of the subscription and the table on the subscriber, which the slot's name contains. */
function oidsOf(slot: string): { readonly subscription: number; readonly table: number } {
  const [, subscription, , table] = slot.split('_');
  return { subscription: Number(subscription), table: Number(table) };
}

/** For the subscriber: the table that still needs this slot, or will after its copy. */
export function tableOfSlot(slot: string): Command {
  const { subscription, table } = oidsOf(slot);
  return sql`SELECT srrelid::regclass FROM pg_subscription_rel WHERE (srsubid, srrelid) = (${subscription}, ${table}) AND srsubstate NOT IN ('s', 'r');`;
}

/**
 * For the subscriber: makes it copy the table again, if it is stuck. PostgreSQL has no command for that, and taking the table out
 * of its publication would cost other subscribers their changes. In the state `d`, the worker drops any slot of that name first.
 * It refuses to start while the table's replication origin exists. It copies no inheriting table, so those keep their rows.
 */
export function copyTableAgain(slot: string): Command {
  const { subscription, table } = oidsOf(slot);
  return sql`DO $$ BEGIN UPDATE pg_subscription_rel SET srsubstate = 'd' WHERE (srsubid, srrelid, srsubstate) = (${subscription}, ${table}, 'f'); IF FOUND THEN EXECUTE format('TRUNCATE %s %s', (SELECT 'ONLY' FROM pg_class WHERE oid = ${table} AND relkind <> 'p'), ${table}::regclass); PERFORM pg_replication_origin_drop(${`pg_${subscription}_${table}`}); END IF; END $$;`;
}
