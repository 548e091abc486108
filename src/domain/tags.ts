import { readInteger } from '../base/integer.ts';
import type { Tags } from './config.ts';

/**
 * The meaning of a member's tags, by Patroni's rules. Any true-like `nofailover` counts; without it, a `failover_priority` of 0
 * or less means the same. `nosync` and `sync_priority` work alike. `raw` keeps every tag as given.
 */
export function tagsFrom(raw: Readonly<Record<string, unknown>>): Tags {
  const own = (name: string): unknown => (Object.hasOwn(raw, name) ? raw[name] : undefined);
  const nofailover = own('nofailover') ?? null;
  const priority = own('failover_priority');
  const nosync = own('nosync') ?? null;
  const replicatefrom = own('replicatefrom');
  return {
    nofailover: nofailover === null ? isAtMostZero(priority) : Boolean(nofailover),
    nostream: isSwitchedOn(own('nostream')),
    nosync: nosync === null ? isAtMostZero(own('sync_priority')) : Boolean(nosync),
    clonefrom: isSwitchedOn(own('clonefrom')),
    failoverPriority: priorityOf(nofailover, priority),
    syncPriority: priorityOf(nosync, own('sync_priority')),
    replicatefrom: typeof replicatefrom === 'string' && replicatefrom !== '' ? replicatefrom : null,
    raw,
  };
}

/** `excluded`: the older tag with the same meaning, which takes precedence. */
function priorityOf(excluded: unknown, priority: unknown): number {
  if (Boolean(excluded)) return 0;
  return Math.max(excluded === null ? 0 : 1, readInteger(priority) ?? 1);
}

function isAtMostZero(priority: unknown): boolean {
  return (readInteger(priority) ?? 1) <= 0;
}

function isSwitchedOn(value: unknown): boolean {
  if (typeof value === 'string') return ['on', 'true', 'yes', '1'].includes(value.toLowerCase());
  return value === true || value === 1;
}
