import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';

/** Why a server can't use an output plugin: `output_plugin_libraries` does not list it, or its library is not installed. */
export type PluginObstacle = 'not_listed' | 'not_installed';

export function pluginObstacle(look: ServerLook, plugin: string): PluginObstacle | null {
  if (look.missingPlugins.includes(plugin)) return 'not_installed';
  return look.settings.outputPlugins?.includes(plugin) === false ? 'not_listed' : null;
}

/** The same as a reason; null = this server can decode with it, as far as is known. */
export function undecodableWith(look: ServerLook, plugin: string): Reason | null {
  const obstacle = pluginObstacle(look, plugin);
  if (obstacle !== null) return { code: `plugin_${obstacle}`, plugin };
  const message = look.brokenPlugins?.get(plugin);
  return message === undefined ? null : { code: 'decoding_fails', message };
}
