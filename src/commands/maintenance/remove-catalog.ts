import { shell } from '../../base/command.ts';
import { describeError } from '../../base/errors.ts';
import { sessionNodeNames, sessionNodePrefix } from '../../consul/policy.ts';
import type { ClusterReading } from '../cluster.ts';
import type { Terminal } from '../terminal/terminal.ts';

/**
 * Removes the session nodes of a cluster without agents, and its checks. Only the Consul agent that has a check can remove it, so
 * the result has a command for each member whose check may be on another host.
 */
export async function removeFromCatalog(
  { access: { scope }, consul }: ClusterReading,
  members: readonly string[],
  { err, stop }: Pick<Terminal, 'err' | 'stop'>,
): Promise<readonly string[]> {
  const checks = new Map(members.map((name) => [`${scope}-slots/${name}`, name]));
  const former = members.map((name) => sessionNodeNames(scope, name).formerName);
  try {
    for (const node of await consul.nodeNames(stop)) {
      // A former name can also be that of another scope's member, whose agent would lose its session.
      const isOurs =
        node.startsWith(sessionNodePrefix(scope)) || (former.includes(node) && !(await consul.hasSessions(node, stop)));
      if (isOurs) await consul.deregisterNode(node, stop);
    }
    for (const { id } of await consul.localServices(stop)) {
      if (!checks.has(id)) continue;
      await consul.deregisterService(id, stop);
      checks.delete(id);
    }
  } catch (error) {
    err(`slotkeeper: warning: nodes or checks may remain in Consul's catalog: ${describeError(error)}`);
  }
  return [...checks].map(([id, name]) => `${shell`consul services deregister -id ${id}`.text}  # on ${name}`);
}
