import { printable } from '../base/printable.ts';
import { isConfigLost as isLost } from '../cluster/config.ts';
import { seesNoKeys } from '../cluster/members.ts';
import { loadClusterAccess, type AccessOptions, type ClusterAccess } from '../config/cluster-access.ts';
import { decodeDynamicConfig, type Reader } from '../config/dynamic.ts';
import { createConsulClient, type ConsulClient } from '../consul/client.ts';
import { decodeKeys } from '../consul/codec.ts';
import { scopeKeys, type ScopeKeys } from '../consul/keys.ts';
import type { KvEntry } from '../consul/port.ts';
import { isLed, type ClusterKeys } from '../domain/cluster.ts';
import type { Problem } from '../domain/problem.ts';
import { sentenceOf } from '../domain/reason.ts';
import { defaultConfigFile } from './arguments/default-file.ts';
import { ConfigurationError, mistakes } from './failure.ts';
import type { Terminal } from './terminal/terminal.ts';

/** Short, because a person is waiting. */
const requestTimeoutMs = 10_000;

/** A cluster's keys as they were at one moment. */
export interface ClusterReading {
  readonly access: ClusterAccess;
  readonly names: ScopeKeys;
  readonly keys: ClusterKeys;
  /** Consul returned no key at all; `noKeysText` has the possible causes. */
  readonly isNew: boolean;
  /** The key `config` as it is in Consul; null = it does not exist. */
  readonly config: KvEntry | null;
  /** The key `config` is missing although the cluster had one, or its leader is about to write one. */
  readonly isConfigLost: boolean;
  readonly configProblems: readonly Problem[];
  /** Who reads the cluster configuration. */
  readonly reader: Reader;
  readonly consul: ConsulClient;
}

/**
 * Finds the cluster, reads its keys and hands them to `use`. Throws ConfigurationError when it is not clear which
 * cluster is meant or where Consul is, ConsulError when Consul does not answer.
 */
export async function withCluster<T>(
  options: AccessOptions,
  terminal: Terminal,
  use: (reading: ClusterReading) => Promise<T> | T,
): Promise<T> {
  const access = await accessFor(options, terminal);
  const ofPatroni = scopeKeys(access.namespace, access.scope, 'beside_patroni');
  const consul = createConsulClient({ ...access.consul, requestTimeoutMs });
  try {
    const read = await consul.readPrefix(ofPatroni.prefix, { index: 0, waitMs: 0, signal: terminal.stop });
    // Agents that only look after a Patroni's slots have keys of their own.
    const isBeside = read.entries.some(({ key }) => key.startsWith(ofPatroni.membersPrefix));
    const names = isBeside ? ofPatroni : scopeKeys(access.namespace, access.scope);
    // If there is a list of terms, slotkeeper leads, and errors in the settings for that make the configuration invalid.
    const managing = !isBeside && read.entries.some(({ key }) => key === names.terms) ? 'manage' : null;
    const { keys } = decodeKeys(names, read, (raw) => decodeDynamicConfig(raw, managing));
    const config = read.entries.find(({ key }) => key === names.config) ?? null;
    const reader = isBeside ? 'observe' : managing;
    const configProblems =
      config === null ? [] : decodeDynamicConfig(config.value ?? '', isBeside ? 'beside' : reader).problems;
    const isNew = read.entries.length === 0;
    const isConfigLost = isLost(keys, isBeside || isLed(keys));
    return await use({ access, names, keys, isNew, config, isConfigLost, configProblems, reader, consul });
  } finally {
    consul.close();
  }
}

/** What a command says if `isNew`. */
export function noKeysText({ names }: Pick<ClusterReading, 'names'>): string {
  return printable(`${sentenceOf({ code: 'no_keys' })} (prefix ${names.prefix})`);
}

/** For a command whose output would only be empty: says on standard error why that proves nothing. */
export function warnIfNoKeys(reading: ClusterReading, terminal: Terminal): void {
  if (seesNoKeys(reading.keys)) terminal.err(`slotkeeper: health UNKNOWN: ${noKeysText(reading)}`);
}

/** How to reach the chosen cluster. Throws ConfigurationError when that is not clear. */
export async function accessFor(options: AccessOptions, { env }: Terminal): Promise<ClusterAccess> {
  const loaded = await loadClusterAccess(options, env, defaultConfigFile);
  if ('access' in loaded) return loaded.access;
  const file = loaded.file === null ? '' : ` in ${loaded.file}`;
  const what = `could not determine the cluster: ${mistakes(loaded.problems)}${file}`;
  throw new ConfigurationError(what, loaded.problems);
}
