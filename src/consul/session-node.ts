import { isAccessDenied } from './failure.ts';
import type { CatalogNode, ConsulPort, SessionSpec } from './port.ts';

/**
 * Creates a session on the first node that the token may use: its own, the one that policies for earlier releases allow, or the
 * Consul agent's. `deniedNode`: the session's own node if it ended up on the Consul agent's, otherwise null.
 */
export async function createOnAllowedNode(
  consul: {
    readonly registerNode: (node: CatalogNode) => ReturnType<ConsulPort['registerNode']>;
    readonly createSession: (spec: SessionSpec) => Promise<string>;
  },
  { node, ...spec }: SessionSpec,
): Promise<{ readonly id: string; readonly deniedNode: string | null }> {
  for (const candidate of candidatesFor(node)) {
    if ((await consul.registerNode(candidate)) === 'denied') continue;
    try {
      return { id: await consul.createSession({ ...spec, node: candidate }), deniedNode: null };
    } catch (error) {
      // Nodes and their sessions have separate rules.
      if (!isAccessDenied(error)) throw error;
    }
  }
  return { id: await consul.createSession(spec), deniedNode: node?.name ?? null };
}

function candidatesFor(node: CatalogNode | undefined): readonly CatalogNode[] {
  if (node === undefined) return [];
  return node.formerName === undefined ? [node] : [node, { name: node.formerName, address: node.address }];
}
