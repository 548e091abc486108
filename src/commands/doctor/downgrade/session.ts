import type { AgentConfig } from '../../../config/agent.ts';
import { isAccessDenied } from '../../../consul/failure.ts';
import { sessionNodeNames } from '../../../consul/policy.ts';
import type { ConsulPort } from '../../../consul/port.ts';
import type { Finding } from '../checkup.ts';
import type { Release } from './release.ts';

/** Long enough for any `session_ttl_min`. The session is destroyed at once. */
const ttlSeconds = 600;

/**
 * Creates a session with this host's token as the release would, and destroys it. Releases before 0.3.0 know only the former name of
 * the session's node, which `slotkeeper policy agent` no longer allows. Without a session they stop their servers.
 */
export async function sessionFindings(
  { version, can }: Release,
  config: AgentConfig,
  consul: Pick<ConsulPort, 'registerNode' | 'createSession' | 'destroySession'>,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  // With `consul.checks`, every release uses the node of the Consul agent.
  if (can.includes('use_own_node_prefix') || config.consul.checks.length > 0) return [];
  const node = {
    name: sessionNodeNames(config.scope, config.name).formerName,
    address: config.postgresql.connectAddress.host,
  };
  const isOwn = (await consul.registerNode(node, signal)) === 'registered';
  const spec = {
    name: 'slotkeeper doctor',
    ttlSeconds,
    lockDelaySeconds: 0,
    behavior: 'delete',
    nodeChecks: [],
    serviceChecks: [],
  } as const;
  const id = await consul.createSession(isOwn ? { ...spec, node } : spec, signal).catch((error: unknown) => {
    if (isAccessDenied(error)) return null;
    throw error;
  });
  if (id !== null) await consul.destroySession(id, signal);
  if (id !== null && isOwn) return [];
  const about = { member: config.name, subject: 'Consul token' };
  const fix = `add these rules to the token's ACL policy: node "${node.name}" { policy = "write" } session "${node.name}" { policy = "write" }`;
  return id === null
    ? [{ ...about, state: 'error', found: `${version} could not create its session with this token`, fix }]
    : [
        {
          ...about,
          state: 'warning',
          found: `the session of ${version} would end whenever this host's Consul agent stops`,
          fix,
        },
      ];
}
