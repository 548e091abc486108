import type { AgentConfig } from '../../config/agent.ts';
import { hasPatroni, type ClusterKeys } from '../../domain/cluster.ts';
import { readScope } from '../mode/evidence.ts';

/** The scope's keys as Patroni has them; null = no Patroni runs, or Consul does not answer. */
export async function patroniKeys(config: AgentConfig, signal: AbortSignal): Promise<ClusterKeys | null> {
  const keys = (await readScope(config, signal))?.own ?? null;
  return keys !== null && hasPatroni(keys) ? keys : null;
}
