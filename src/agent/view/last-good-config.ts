import { equal } from '../../base/equal.ts';
import { onceForEach } from '../../base/once.ts';
import { clusterConfigOf, documentOf, isEmptied, type LastGood, lastGoodAfter } from '../../cluster/config.ts';
import type { ConfigDecoder, DynamicConfig } from '../../domain/config.ts';
import type { View } from '../../turn/view.ts';

/** Updates the last good cluster configuration after the key `config` has changed. */
export function withLastGoodConfig(view: View, decode: ConfigDecoder | null): View {
  return withDocument(view, { config: documentOf(view.config), configText: view.configText }, decode);
}

/** The same after the copy in the data directory was read. A good configuration from Consul takes precedence. */
export function withSavedConfig(view: View, saved: LastGood, decode: ConfigDecoder | null): View {
  const isNeeded =
    documentOf(view.config) === null || view.consul.keys?.config?.problem != null || isEmptied(saved, view.consul.keys);
  return isNeeded && saved.config !== null ? withDocument(view, saved, decode) : withConfigInForce(view, decode);
}

function withDocument(view: View, { config, configText }: LastGood, decode: ConfigDecoder | null): View {
  const { keys } = view.consul;
  // A cluster's first configuration has no predecessor, so a misspelled key in it has no earlier value to keep.
  const isFirst = keys?.configText != null && keys.configText === view.self.managed?.bootstrapDcs;
  const after = lastGoodAfter({ config, configText: configText ?? (isFirst ? keys.configText : null) }, keys, decode);
  const next = after.config === null ? view : { ...view, ...after, config: view.config };
  return withConfigInForce(next, decode, after.config);
}

/** Combines the last good values of the key `config`, or else the defaults, with the slot keys. */
export function withConfigInForce(
  view: View,
  decode: ConfigDecoder | null,
  lastGood: DynamicConfig | null = documentOf(view.config),
): View {
  const { self, memory } = view;
  const { keys } = view.consul;
  const isManaged = self.ha === 'manage';
  const found = clusterConfigOf(keys, {
    lastGood,
    lastGoodText: view.configText,
    bootstrap: lastGood === null ? (self.managed?.bootstrapConfig ?? defaultsOf(decode)) : null,
    mayBeSaved: isManaged && memory.lead.data.savedConfig?.text !== null,
    isNewCluster: self.managed?.canBootstrap === true && (keys?.initialize?.value ?? '') === '',
    // The defaults would reconfigure a managed server.
    keepsDefaults: !isManaged,
    before: view.config?.parts,
  });
  const config = 'values' in found ? found.values : null;
  return isSame(view.config, config) ? view : { ...view, config };
}

/** The defaults differ by mode, for example beside Patroni. */
const defaultsOf = onceForEach((decode: ConfigDecoder | null): DynamicConfig | null => decode?.('{}').config ?? null);

function isSame(before: DynamicConfig | null, now: DynamicConfig | null): boolean {
  return before === now || (documentOf(before) === documentOf(now) && equal(before, now));
}
