import { lastGoodAfter } from '../cluster/config.ts';
import type { ConfigDecoder } from '../domain/config.ts';
import type { View } from './view.ts';

/** Updates the last good cluster configuration after the keys, or the copy in the data directory, were read. */
export function withLastGoodConfig(view: View, decode: ConfigDecoder | null): View {
  const { keys } = view.consul;
  // A cluster's first configuration has no predecessor, so a misspelled key in it has no earlier value to keep.
  const isFirst = keys?.configText != null && keys.configText === view.self.managed?.bootstrapDcs;
  const before = { config: view.config, configText: view.configText ?? (isFirst ? keys.configText : null) };
  const after = lastGoodAfter(before, keys, decode);
  return after.config === null ? view : { ...view, ...after };
}
