import { sizeText } from '../../base/size.ts';
import { furthestInKey } from '../../cluster/member-position.ts';
import type { ClusterKeys, Member } from '../../domain/cluster.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import type { Terminal } from '../terminal/terminal.ts';

/**
 * Asks before a promotion that would discard WAL that another standby has, and throws if the answer is no. Without a terminal it only
 * warns, because a failover tool has made its choice, and a refusal would leave the cluster without a primary. Resolves to whether it asked.
 * `positions`: as the servers have told them. A member key can be `loop_wait` older.
 */
export async function confirmIfBehind(
  { members }: ClusterKeys,
  positions: ReadonlyMap<string, Lsn>,
  self: string,
  look: ServerLook,
  terminal: Pick<Terminal, 'confirm' | 'err'>,
): Promise<boolean> {
  const own = furthestOf(look);
  if (own === null) return false;
  const timelinesAhead = ({ timeline }: Member): number =>
    look.timelineMayBeStale === true ? 0 : (timeline ?? 0) - look.timeline;
  const [best] = [...members]
    .flatMap(([name, { session, value }]) =>
      name !== self &&
      session !== null &&
      value?.role === 'replica' &&
      value.extras?.systemIdentifier === look.systemIdentifier
        ? [{ name, later: timelinesAhead(value), bytes: (positions.get(name) ?? furthestInKey(value)) - own }]
        : [],
    )
    .filter(({ later, bytes }) => later > 0 || (later === 0 && bytes > 0n))
    .sort((a, b) => b.later - a.later || Number(b.bytes - a.bytes));
  if (best === undefined) return false;
  const lead = best.later > 0 ? 'is on a later timeline' : `has ${sizeText(best.bytes)} more WAL`;
  terminal.err(
    `slotkeeper: warning: ${best.name} ${lead} than ${self}. Commits that only it has will be lost, and it will need a rewind`,
  );
  if (terminal.confirm === null) return false;
  if (await terminal.confirm(`Promote ${self} anyway?`)) return true;
  throw new Error(`${self} was not promoted; slotkeeper status names the best standby`);
}
