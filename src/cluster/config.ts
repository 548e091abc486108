import { equal } from '../base/equal.ts';
import { onceForEach } from '../base/once.ts';
import { truthOf } from '../base/truth.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import { parseConfigDocument } from '../domain/config-document.ts';
import type { ConfigDecoder, ConfigParts, DynamicConfig } from '../domain/config.ts';
import { defaultConfig } from '../domain/default-config.ts';
import type { Reason } from '../domain/reason.ts';
import { hasSlotKey, judgeSlotKeys } from './slot-keys.ts';
import { syncLeaderIn } from './sync.ts';

// The only place that knows what the key `config`, its absence and the slot keys mean together.

/** What is known of the cluster configuration. The values include the slots of the slot keys. */
export type ClusterConfig =
  /** The key `config` is valid. */
  | { readonly kind: 'known'; readonly values: DynamicConfig }
  /** The key is invalid, deleted or not read yet, and earlier values stay in force. */
  | { readonly kind: 'last_good'; readonly values: DynamicConfig }
  /** The key was never written. Only then do the defaults apply. */
  | { readonly kind: 'absent'; readonly values: DynamicConfig }
  /** The key has existed, and its values are not known. */
  | { readonly kind: 'deleted' }
  /** A configuration may exist, but its values are not known. */
  | { readonly kind: 'unreadable' };

/** What an agent knows besides the keys. Commands know none of this. */
export interface ConfigSources {
  /** The last good values of the key `config`, and their text. */
  readonly lastGood: DynamicConfig | null;
  readonly lastGoodText?: string | null;
  /** What applies if the key was never written: `bootstrap.dcs` of the agent's file, or the defaults of its mode. */
  readonly bootstrap: DynamicConfig | null;
  /** Whether the data directory may hold a saved configuration that `lastGood` does not reflect. */
  readonly mayBeSaved: boolean;
  /** Whether a new cluster is being created here, to which the keys of a former one do not apply. */
  readonly isNewCluster?: boolean;
  /** Whether the defaults count as the last good values if the first version of the key is invalid. */
  readonly keepsDefaults?: boolean;
  /** What the configuration in force was made of so far. */
  readonly before?: ConfigParts | undefined;
}

const keysOnly: ConfigSources = { lastGood: null, bootstrap: null, mayBeSaved: false };

export function clusterConfigOf(keys: ClusterKeys | null, sources: ConfigSources = keysOnly): ClusterConfig {
  const { lastGood, lastGoodText, bootstrap, mayBeSaved, before } = sources;
  const read = keys?.config?.value ?? null;
  const document = lastGood ?? read;
  const values = (base: DynamicConfig): DynamicConfig => {
    if (keys === null || (document !== null && keys.slotKeys.size === 0)) return base;
    const documentText = lastGoodText ?? keys.configText;
    const { keyed, verdicts } = judgeSlotKeys(keys, { document: base, documentText, before: before?.keyed });
    const slots = new Map(base.slots);
    for (const [name, slot] of keyed) if (slot !== null) slots.set(name, slot);
    return { ...base, slots, parts: { document, keyed, verdicts } };
  };
  if (document !== null) return { kind: read === null ? 'last_good' : 'known', values: values(document) };
  if (keys === null || mayBeSaved) return { kind: 'unreadable' };
  const defaults = bootstrap ?? defaultConfig;
  if (keys.config === null)
    return sources.isNewCluster !== true && hasExisted(keys, defaults, before?.document === null)
      ? { kind: 'deleted' }
      : { kind: 'absent', values: values(defaults) };
  return sources.keepsDefaults === true && before?.document === null
    ? { kind: 'last_good', values: values(defaults) }
    : { kind: 'unreadable' };
}

/**
 * Whether the other keys prove that `config` was written. `config_status` records it. Older agents do not write that key, but a
 * configuration leaves traces that the defaults do not explain.
 */
function hasExisted(keys: ClusterKeys, defaults: DynamicConfig, wasOnDefaults: boolean): boolean {
  if (keys.removals !== null || (syncLeaderIn(keys) !== null && !defaults.lead.synchronousMode)) return true;
  if (keys.configStatus !== null) return keys.configStatus.value?.document.state !== 'never_written';
  const declared = wasOnDefaults ? [] : (keys.status?.value?.extras?.declared ?? []);
  return declared.some((name) => !defaults.slots.has(name) && !hasSlotKey(keys, name));
}

/** The values in force, as far as the keys tell; null = unknown. An agent has them in its View. */
export const configIn = onceForEach((keys: ClusterKeys | null): DynamicConfig | null => {
  const config = clusterConfigOf(keys);
  return 'values' in config ? config.values : null;
});

/** The part of the values in force that comes from the key `config`; null = none. */
export function documentOf(config: DynamicConfig | null): DynamicConfig | null {
  return config?.parts === undefined ? config : config.parts.document;
}

/** Whether the defaults are in force, because the key `config` has never been valid. */
export function isOnDefaults(config: DynamicConfig | null): boolean {
  return config?.parts?.document === null;
}

/** Whether these values are what Consul holds now, and not only the last good ones. */
export function isCurrentIn(keys: Pick<ClusterKeys, 'config'> | null, config: DynamicConfig | null): boolean {
  return keys?.config === null ? isOnDefaults(config) : keys?.config.value != null;
}

/** The slots whose entries in the key `config` are invalid. */
export function invalidSlotsIn(keys: ClusterKeys | null): ReadonlySet<string> {
  return keys?.config?.value?.invalidSlots ?? new Set();
}

/**
 * Whether a change of single settings must be refused, because the key `config` is missing and the change would replace all of
 * it. `isAwaited`: a leader is about to write the key, unless an agent has recorded that it has nothing to write.
 */
export function isConfigLost(keys: ClusterKeys, isAwaited: boolean): boolean {
  if (keys.config !== null) return false;
  // An agent may have evidence of the loss that Consul does not have.
  const isReported = [...keys.members.values()].some(
    ({ session, value }) => session !== null && value?.extras?.problems.includes('config_deleted') === true,
  );
  return isReported || configIn(keys) === null || (isAwaited && keys.configStatus === null);
}

/**
 * Whether the cluster is known to be paused. `pause` takes effect even in an invalid configuration, because operators pause in
 * order to repair things, and all members must agree on it. If it cannot be read either, fencing stays on.
 */
export function isPausedUnder(config: DynamicConfig | null, keys: ClusterKeys | null): boolean {
  return (config?.pause ?? pauseIn(keys?.configText ?? null)) === true;
}

/** The same for a command. It has no last good value, but members report theirs. */
export function isPausedIn(keys: ClusterKeys | null): boolean {
  const written = configIn(keys)?.pause ?? pauseIn(keys?.configText ?? null);
  return written ?? [...(keys?.members.values() ?? [])].some(({ value }) => value?.pause === true);
}

/** Intervals in seconds. */
export interface ClusterTimes {
  readonly ttl: number;
  readonly loopWait: number;
  /** How long a caller waits for a server to start. Not a reason to stop one. */
  readonly startWait: number;
}

/** Sessions, fencing and waiting need intervals even while the configuration is unknown. They then use Patroni's. */
export function timesUnder(config: DynamicConfig | null): ClusterTimes {
  const { ttl, loopWait, lead } = config ?? defaultConfig;
  return { ttl, loopWait, startWait: lead.primaryStartTimeout };
}

export function timesIn(keys: ClusterKeys | null): ClusterTimes {
  return timesUnder(configIn(keys));
}

/** The last good configuration and its JSON text; null = none is known. */
export interface LastGood {
  readonly config: DynamicConfig | null;
  readonly configText: string | null;
  /** The `ModifyIndex` of the newest version that was applied, at least in part; absent = none. */
  readonly configVersion?: number;
}

/**
 * The last good configuration after a read of the keys. A misspelled or misplaced key leaves the intended one at its last good value. Any other
 * error leaves everything but an explicit `pause` unchanged, and so does deleting the key.
 */
export function lastGoodAfter(before: LastGood, keys: ClusterKeys | null, decode: ConfigDecoder | null): LastGood {
  if (keys?.config == null || isEmptied(before, keys)) return before;
  const { value, problem, modifyIndex: configVersion } = keys.config;
  const corrected =
    problem === null || before.configText === null ? null : decode?.(keys.configText ?? '', before.configText);
  if (corrected?.config != null)
    return { config: corrected.config, configText: corrected.text ?? keys.configText, configVersion };
  if (value !== null) return { config: value, configText: keys.configText, configVersion };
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

/** `maximum_lag_on_failover` for a health check. A whole number counts also while the rest of the configuration is invalid. */
export function maximumLagOf(config: DynamicConfig | null, keys: ClusterKeys | null): number {
  const written =
    keys?.config?.problem == null ? null : parseConfigDocument(keys.configText)?.['maximum_lag_on_failover'];
  if (typeof written === 'number' && Number.isSafeInteger(written)) return written;
  return (config ?? defaultConfig).lead.maximumLagOnFailoverBytes;
}
