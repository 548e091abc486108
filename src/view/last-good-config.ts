import { isEmptied, lastGoodAfter, type LastGood } from '../cluster/config.ts';
import type { ConfigDecoder } from '../domain/config.ts';
import type { View } from './view.ts';

/** Updates the last good cluster configuration after the keys were read. */
export function withLastGoodConfig(view: View, decode: ConfigDecoder | null): View {
  const { keys } = view.consul;
  // A cluster's first configuration has no predecessor, so a misspelled key in it has no earlier value to keep.
  const isFirst = keys?.configText != null && keys.configText === view.self.managed?.bootstrapDcs;
  const before = { config: view.config, configText: view.configText ?? (isFirst ? keys.configText : null) };
  const after = lastGoodAfter(before, keys, decode);
  return after.config === null ? view : { ...view, ...after };
}

/** The same after the copy in the data directory was read. A good configuration from Consul takes precedence. */
export function withSavedConfig(view: View, saved: LastGood, decode: ConfigDecoder | null): View {
  const isNeeded =
    view.config === null || view.consul.keys?.config?.problem != null || isEmptied(saved, view.consul.keys);
  return isNeeded && saved.config !== null ? withLastGoodConfig({ ...view, ...saved }, decode) : view;
}
