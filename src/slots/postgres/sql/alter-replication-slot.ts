import { nothing, type Statement } from '../../../postgres/connection/statement.ts';
import { identifier } from '../../../postgres/sql/quote.ts';

/**
 * PostgreSQL 17+: ends the session when a transaction in it lasts longer (25P04). On a replication connection nothing
 * else limits a replication command: `statement_timeout` has no effect there. A backend whose client has gone would
 * still wait, and change the slot much later.
 */
export function limitTransactions(milliseconds: number): Statement<null> {
  return {
    verb: 'set transaction_timeout',
    text: `SET transaction_timeout = ${milliseconds}`,
    values: [],
    read: nothing,
  };
}

export function begin(): Statement<null> {
  return { verb: 'begin a transaction', text: 'BEGIN', values: [], read: nothing };
}

/** A replication command (17+). It waits while the slot is in use. Its effect remains even if the transaction is rolled back. */
export function alterReplicationSlot(slot: { readonly name: string; readonly failover: boolean }): Statement<null> {
  return {
    verb: `set failover of slot ${slot.name}`,
    text: `ALTER_REPLICATION_SLOT ${identifier(slot.name)} (FAILOVER ${slot.failover})`,
    values: [],
    read: nothing,
  };
}
