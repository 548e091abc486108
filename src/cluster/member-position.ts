import type { Member } from '../domain/cluster.ts';
import { type Lsn, maxKnownLsn } from '../domain/lsn.ts';

/**
 * How far a standby's WAL reaches, by its own key; 0 = it does not say. After a restart it receives again from the start of a WAL
 * file, so its replay can be further.
 */
export function furthestInKey({ receiveLsn, xlogLocation }: Member): Lsn {
  return maxKnownLsn(0n, receiveLsn, xlogLocation);
}
