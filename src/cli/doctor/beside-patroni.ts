import type { AgentConfig } from '../../config/agent.ts';
import { besidePatroni } from '../../config/beside-patroni.ts';
import { createConsulClient } from '../../consul/client.ts';
import { decodeKeys } from '../../consul/codec.ts';
import { scopeKeys } from '../../consul/keys.ts';
import { hasPatroni, type ClusterKeys } from '../../domain/cluster.ts';
import { restAddressOf } from '../../domain/url.ts';

const limitMs = 3_000;

/**
 * Adapts the configuration if a Patroni leads the scope: the scope's keys, its service and its REST port then belong to
 * Patroni (`ha: beside`). An agent that already runs notices a Patroni, too (`run.ts`).
 */
export async function besideWhoLeads(config: AgentConfig, signal: AbortSignal): Promise<AgentConfig> {
  if (config.ha === 'manage') return config;
  const keys = await patroniKeys(config, signal);
  return keys === null ? config : told(besidePatroni(config, patroniPort(config, keys)));
}

/** The scope's keys as Patroni has them; null = no Patroni runs, or Consul does not answer. */
export async function patroniKeys(config: AgentConfig, signal: AbortSignal): Promise<ClusterKeys | null> {
  const names = scopeKeys(config.namespace, config.scope);
  const consul = createConsulClient({ ...config.consul, requestTimeoutMs: limitMs });
  try {
    const read = await consul.readPrefix(names.prefix, { index: 0, waitMs: 0, signal });
    const { keys } = decodeKeys(names, read, () => ({ config: null, problems: [] }));
    return hasPatroni(keys) ? keys : null;
  } catch {
    // The caller's own requests report that.
    return null;
  } finally {
    consul.close();
  }
}

/** The port of this host's Patroni; null = it is not there. */
function patroniPort({ name, postgresql }: AgentConfig, { members }: ClusterKeys): number | null {
  const all = [...members.values()].map(({ value }) => value);
  const own = members.get(name)?.value ?? all.find((member) => member?.connUrl === postgresql.connUrl);
  return restAddressOf(own?.apiUrl ?? '')?.port ?? null;
}

function told(config: AgentConfig): AgentConfig {
  const note = `Patroni detected in ${config.scope}; managing logical slots only (ha: beside), with the REST API on port ${config.restapi.listen.port}`;
  return { ...config, notes: [...config.notes, note] };
}
