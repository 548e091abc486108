// The transactions of the extended lease. Raft orders them, so a heartbeat and an eviction never both succeed.

import type { ActionOf } from '../domain/action.ts';
import { encodeLease } from './codec/lease-key.ts';
import { memberKey, type ScopeKeys } from './keys.ts';
import type { TxnOperation } from './port.ts';

interface Holder {
  readonly session: string;
  readonly term: number;
}

/** New terms also count as a heartbeat. */
export function publishLease(keys: ScopeKeys, action: ActionOf<'publish_lease'>): readonly TxnOperation[] {
  const { record, term } = action;
  return [
    ...checkHolder(keys, action),
    { verb: 'cas', key: keys.lease, value: encodeLease(record), index: record.over },
    { verb: 'set', key: keys.beat, value: `${term}.${record.over}.0` },
  ];
}

/** `count` starts at 1 and never repeats, because writing the same value would not change the key's index. */
export function heartbeat(
  keys: ScopeKeys,
  holder: Holder & { readonly index: number },
  count: number,
): readonly TxnOperation[] {
  return [
    ...checkHolder(keys, holder),
    checkVersion(keys.lease, holder.index),
    { verb: 'set', key: keys.beat, value: `${holder.term}.${holder.index}.${count}` },
  ];
}

/** The session is left to expire: destroying it while it holds the key would start the lock delay. */
export function eviction(
  keys: ScopeKeys,
  { terms, index, beat, config, consents }: ActionOf<'evict_leader'>,
): readonly TxnOperation[] {
  return [
    checkVersion(keys.leader, terms.term),
    checkVersion(keys.beat, beat),
    checkVersion(keys.config, config),
    ...[...consents].map(([name, version]) => checkVersion(memberKey(keys, name), version)),
    { verb: 'cas', key: keys.lease, value: encodeLease({ state: 'evicted', term: terms.term }), index },
    { verb: 'delete', key: keys.leader },
    { verb: 'delete', key: memberKey(keys, terms.leader) },
  ];
}

/** Precedes the deletion of the leader key. Without a term there is no extended lease to end. */
export function leaseReleased(keys: ScopeKeys, term: number | undefined): readonly TxnOperation[] {
  return term === undefined ? [] : [checkVersion(keys.leader, term), releasedRecord(keys)];
}

/** Accompanies every release of the leader key, which followers could otherwise not tell from a destroyed session. */
export function releasedRecord(keys: ScopeKeys): TxnOperation {
  return { verb: 'set', key: keys.lease, value: encodeLease({ state: 'released' }) };
}

function checkHolder(keys: ScopeKeys, { session, term }: Holder): readonly TxnOperation[] {
  return [{ verb: 'check-session', key: keys.leader, session }, checkVersion(keys.leader, term)];
}

/** `index` 0 = the key is missing. */
export function checkVersion(key: string, index: number): TxnOperation {
  return index === 0 ? { verb: 'check-not-exists', key } : { verb: 'check-index', key, index };
}
