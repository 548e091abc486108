import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';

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

/** Why this server could not print the rows of a slot; null = no obstacle is known. Only `pgoutput` is limited to publications. */
export function unprintableWith(
  look: ServerLook,
  { database, plugin }: Pick<LogicalSlot, 'database' | 'plugin'>,
): Reason | null {
  const found = look.unloadableTypes?.find(
    (one) => one.database === database && (one.isPublished || plugin !== 'pgoutput'),
  );
  return found === undefined ? null : { code: 'type_not_loadable', type: found.type, message: found.message };
}
