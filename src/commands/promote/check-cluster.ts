import { describeError } from '../../base/errors.ts';
import { promotionCost } from '../../cluster/promotion-cost.ts';
import type { KnownServer } from '../../cluster/ranking.ts';
import { ConsulError } from '../../consul/port.ts';
import { type ClusterKeys, noKeys } from '../../domain/cluster.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { foreignBecause } from '../../turn/refusal.ts';
import type { View } from '../../turn/view.ts';
import { askServers, type AskingPorts, type Here, upstreamsOf } from './ask-servers.ts';

export interface Check {
  readonly ports: AskingPorts;
  readonly here: Here;
  readonly view: Promise<View>;
  /** The keys by which the operator has accepted the losses; they serve if Consul can no longer be read. */
  readonly confirmed: ClusterKeys | undefined;
  readonly warn: (text: string) => void;
}

/**
 * Throws if a primary runs, and warns of what the promotion loses. Resolves to the keys if another server would lose less, and
 * the operator has not accepted that yet; otherwise to null.
 */
export async function checkCluster(check: Check, stop: AbortSignal): Promise<ClusterKeys | null> {
  const { ports, here, view, confirmed, warn } = check;
  const read = await keysOrWarning(view, warn, stop);
  const foreign = read === null ? null : foreignBecause(await view, here.look.systemIdentifier);
  if (foreign !== null)
    throw new Error(`${here.name} was not promoted: ${sentenceOf(foreign)}; to promote it anyway, use --force`);
  const keys = read ?? confirmed ?? noKeys;
  const asked = await askServers(ports, keys, here, stop);
  const { refusal, losses, better } = promotionCost(keys, here.name, here.look, asked);
  if (refusal !== null) throw new Error(`${here.name} was not promoted: ${refusal}`);
  if (confirmed !== undefined) return null;
  if (upstreamsOf(here.look).length === 0)
    warn('primary_conninfo names no host, so the upstream was not checked for a running primary');
  for (const loss of losses) warn(loss);
  if (better === null) return null;
  warn(betterText(better));
  return keys;
}

function betterText({ name, state }: KnownServer): string {
  return state === 'running' ? `${name} is the better choice` : `if ${name} can be started, that may lose less`;
}

/** The keys that name the other members; null = they are not known, and a warning says why. */
export async function keysOrWarning(
  reading: Promise<Pick<View, 'consul'>>,
  warn: (text: string) => void,
  signal: AbortSignal,
): Promise<ClusterKeys | null> {
  try {
    return (await reading).consul.keys;
  } catch (error) {
    signal.throwIfAborted();
    const what = error instanceof ConsulError ? 'Consul cannot be read' : 'a check on this host failed';
    warn(`${what} (${describeError(error)}), so only the upstream was checked for a running primary`);
    return null;
  }
}
