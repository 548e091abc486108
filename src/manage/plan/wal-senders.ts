import { leaderName } from '../../domain/cluster.ts';
import type { Advice } from '../../domain/hints/hint.ts';
import { setParameter } from '../../domain/hints/site.ts';
import { freshLook } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';

/** `pg_basebackup` takes two WAL senders. */
export const backupSenders = 2;

/** The WAL senders that the primary needs for its present standbys and consumers, and for a base backup. */
export function neededSenders({ consul: { keys }, local }: View): number {
  const reports = keys?.members.get(leaderName(keys) ?? '')?.value?.extras?.consumers?.values() ?? [];
  const consumers = [...reports].filter(({ isConnected }) => isConnected).length;
  const standbys = Math.max(0, (keys?.members.size ?? 0) - 1);
  // The keys do not show clients without an agent.
  const here = (freshLook(local)?.replication ?? []).filter((client) => client.applicationName !== 'pg_basebackup');
  return Math.max(standbys + consumers, here.length) + backupSenders;
}

export function raiseSenders(view: View, value: number): Advice {
  return setParameter(siteOf(view), 'max_wal_senders', value, 'restart', 'pending');
}
