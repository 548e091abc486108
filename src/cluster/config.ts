import { equal } from '../base/equal.ts';
import { truthOf } from '../base/truth.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import { parseConfigDocument } from '../domain/config-document.ts';
import type { ConfigDecoder, DynamicConfig } from '../domain/config.ts';
import { defaultConfig } from '../domain/default-config.ts';
import type { Reason } from '../domain/reason.ts';

/** What is known of the cluster configuration. */
export type ClusterConfig =
  /** The key `config` is valid. */
  | { readonly kind: 'known'; readonly values: DynamicConfig }
  /** The key is invalid, deleted or not read yet, and earlier values stay in force. */
  | { readonly kind: 'last_good'; readonly values: DynamicConfig }
  /** Consul has answered that there is no such key, and no earlier value exists. Only then do the defaults apply. */
  | { readonly kind: 'absent'; readonly values: DynamicConfig }
  /** A configuration may exist, but its values are not known. */
  | { readonly kind: 'unreadable' };

/** What an agent knows besides the keys. Commands know none of this. */
export interface ConfigSources {
  readonly lastGood: DynamicConfig | null;
  /** `bootstrap.dcs` of the agent's file. */
  readonly bootstrap: DynamicConfig | null;
  /** Whether the data directory may hold a saved configuration that `lastGood` does not reflect. */
  readonly mayBeSaved: boolean;
}

const keysOnly: ConfigSources = { lastGood: null, bootstrap: null, mayBeSaved: false };

export function clusterConfigOf(
  keys: ClusterKeys | null,
  { lastGood, bootstrap, mayBeSaved }: ConfigSources = keysOnly,
): ClusterConfig {
  const read = keys?.config?.value ?? null;
  const values = lastGood ?? read;
  if (values !== null) return { kind: read === null ? 'last_good' : 'known', values };
  if (keys?.config !== null || mayBeSaved) return { kind: 'unreadable' };
  return { kind: 'absent', values: bootstrap ?? defaultConfig };
}

/** The values in force; null = unknown. */
export function configIn(keys: ClusterKeys | null, sources?: ConfigSources): DynamicConfig | null {
  const config = clusterConfigOf(keys, sources);
  return config.kind === 'unreadable' ? null : config.values;
}

/**
 * Whether the cluster is known to be paused. `pause` takes effect even in an invalid configuration, because operators pause in
 * order to repair things, and all members must agree on it. If it cannot be read either, fencing stays on.
 */
export function isPausedIn(keys: ClusterKeys | null, sources?: ConfigSources): boolean {
  const written = configIn(keys, sources)?.pause ?? pauseIn(keys?.configText ?? null);
  if (written !== null || keys === null || sources !== undefined) return written === true;
  // A command has no last good value, but members report theirs.
  return [...keys.members.values()].some(({ value }) => value?.pause === true);
}

/** Intervals in seconds. */
export interface ClusterTimes {
  readonly ttl: number;
  readonly loopWait: number;
  /** How long a caller waits for a server to start. Not a reason to stop one. */
  readonly startWait: number;
}

/** Sessions, fencing and waiting need intervals even while the configuration is unknown. They then use Patroni's. */
export function timesIn(keys: ClusterKeys | null, sources?: ConfigSources): ClusterTimes {
  const { ttl, loopWait, lead } = configIn(keys, sources) ?? defaultConfig;
  return { ttl, loopWait, startWait: lead.primaryStartTimeout };
}

/** The last good configuration and its JSON text; null = none is known. */
export interface LastGood {
  readonly config: DynamicConfig | null;
  readonly configText: string | null;
}

/**
 * The last good configuration after a read of the keys. A misspelled or misplaced key leaves the intended one at its last good value. Any other
 * error leaves everything but an explicit `pause` unchanged, and so does deleting the key.
 */
export function lastGoodAfter(before: LastGood, keys: ClusterKeys | null, decode: ConfigDecoder | null): LastGood {
  if (keys?.config == null || isEmptied(before, keys)) return before;
  const { value, problem } = keys.config;
  const corrected =
    problem === null || before.configText === null ? null : decode?.(keys.configText ?? '', before.configText);
  if (corrected?.config != null) return { config: corrected.config, configText: corrected.text ?? keys.configText };
  if (value !== null) return { config: value, configText: keys.configText };
  const pause = pauseIn(keys.configText);
  if (pause === null || before.config === null || pause === before.config.pause) return before;
  const configText = JSON.stringify({ ...parseConfigDocument(before.configText), pause });
  return { config: { ...before.config, pause }, configText };
}

/**
 * Whether `{}` has replaced a whole configuration that protects data, as after a failed script. Like Patroni, slotkeeper treats
 * that as a lost key. Removing the only remaining setting is an ordinary change.
 */
export function isEmptied({ config, configText }: LastGood, keys: ClusterKeys | null): boolean {
  if (config === null || !/^\s*\{\s*\}\s*$/.test(keys?.configText ?? '')) return false;
  const { synchronousMode, standbyCluster, postgresql } = config.lead;
  const protectsData = synchronousMode || standbyCluster !== null || !equal(postgresql, defaultConfig.lead.postgresql);
  return protectsData && Object.keys(parseConfigDocument(configText) ?? {}).length > 1;
}

/** Why a step waits while the configuration is unknown. */
export function unknownConfigReason(keys: ClusterKeys | null): Reason {
  if (keys === null) return { code: 'consul_unanswered' };
  const isStandbyCluster = parseConfigDocument(keys.configText)?.['standby_cluster'] != null;
  return { code: isStandbyCluster ? 'standby_cluster_unreadable' : 'no_config' };
}

function pauseIn(text: string | null): boolean | null {
  return truthOf(parseConfigDocument(text)?.['pause']);
}
