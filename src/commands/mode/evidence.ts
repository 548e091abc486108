import type { AgentConfig } from '../../config/agent.ts';
import { createConsulClient } from '../../consul/client.ts';
import { decodeKeys } from '../../consul/codec.ts';
import { type KeyLayout, scopeKeys } from '../../consul/keys.ts';
import { type ClusterKeys, hasPatroni } from '../../domain/cluster.ts';
import { restAddressOf } from '../../domain/url.ts';
import { findServer } from '../../postgres/files/server-processes.ts';
import type { Evidence, ScopeEvidence } from './mode.ts';
import { confAuthor } from './postgres/patroni-conf.ts';

const limitMs = 3_000;

/** What this host and Consul say about a Patroni. Throws CredentialError when a TLS file for Consul is unusable. */
export async function gatherEvidence(config: AgentConfig, signal: AbortSignal): Promise<Evidence> {
  const { dataDir } = config.postgresql;
  // In this order: a Patroni that has started the server has written its configuration and its member key before.
  const isRunning = await findServer(dataDir).then(
    ({ postmaster }) => postmaster !== null,
    () => false,
  );
  const conf = await confAuthor(dataDir, config.patroni.configDir);
  const keys = await readScope(config, signal);
  return { isRunning, conf, scope: keys === null ? null : scopeEvidence(config, keys) };
}

/** The scope's keys in both layouts; null = Consul does not answer. */
export async function readScope(
  config: AgentConfig,
  signal: AbortSignal,
): Promise<Readonly<Record<KeyLayout, ClusterKeys>> | null> {
  const { namespace, scope } = config;
  const consul = createConsulClient({ ...config.consul, requestTimeoutMs: limitMs });
  try {
    const read = await consul.readPrefix(scopeKeys(namespace, scope).prefix, { index: 0, waitMs: 0, signal });
    const decoded = (layout: KeyLayout): ClusterKeys =>
      decodeKeys(scopeKeys(namespace, scope, layout), read, () => ({ config: null, problems: [] })).keys;
    return { own: decoded('own'), beside_patroni: decoded('beside_patroni') };
  } catch {
    // The caller's own requests report that.
    return null;
  } finally {
    consul.close();
  }
}

function scopeEvidence(
  { name, postgresql }: AgentConfig,
  { own, beside_patroni: beside }: Readonly<Record<KeyLayout, ClusterKeys>>,
): ScopeEvidence {
  // An agent that observed until a moment ago may still have a key under this name.
  const patronis = [...own.members].filter(([, { value }]) => value?.extras === null);
  const [, here] =
    patronis.find(([member]) => member === name) ??
    patronis.find(([, { value }]) => value?.connUrl === postgresql.connUrl) ??
    [];
  return {
    hasPatroni: hasPatroni(own),
    patroniPort: restAddressOf(here?.value?.apiUrl ?? '')?.port ?? null,
    lastUsedBy: lastUser(own),
    hadAgentsBeside: beside.status !== null || beside.roster !== null,
  };
}

/** The key `status` outlives every session, and only slotkeeper gives it a part of its own. */
function lastUser({ status, members, terms }: ClusterKeys): ScopeEvidence['lastUsedBy'] {
  if (status?.value?.extras === null) return 'patroni';
  const isSlotkeepers = status?.value != null || [...members.values()].some(({ value }) => value?.extras != null);
  return isSlotkeepers && terms === null ? 'observers' : null;
}
