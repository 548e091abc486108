import { sizeText } from '../../base/size.ts';
import { furthestInKey } from '../../cluster/member-position.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import type { Terminal } from '../terminal/terminal.ts';

/**
 * Asks before a promotion that would discard WAL that another standby has, and throws if the answer is no. Without a terminal it only
 * warns, because a failover tool has made its choice, and a refusal would leave the cluster without a primary.
 */
export async function confirmIfBehind(
  { members }: ClusterKeys,
  self: string,
  look: ServerLook,
  terminal: Pick<Terminal, 'confirm' | 'err'>,
): Promise<void> {
  const own = furthestOf(look);
  if (own === null) return;
  const [best] = [...members]
    .flatMap(([name, { session, value }]) =>
      name !== self && session !== null && value?.role === 'replica' && value.timeline === look.timeline
        ? [{ name, bytes: furthestInKey(value) - own }]
        : [],
    )
    .sort((a, b) => Number(b.bytes - a.bytes));
  if (best === undefined || best.bytes <= 0n) return;
  terminal.err(
    `slotkeeper: warning: ${best.name} has ${sizeText(best.bytes)} more WAL than ${self}. Any commits in it will be lost, and ${best.name} will need a rewind`,
  );
  if (terminal.confirm !== null && !(await terminal.confirm(`Promote ${self} anyway?`)))
    throw new Error(`${self} was not promoted; slotkeeper status names the best standby`);
}
