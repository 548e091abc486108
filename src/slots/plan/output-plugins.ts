import { onceForEach } from '../../base/once.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import { listOfNames, namesIn } from '../../domain/list-setting.ts';
import type { Problem } from '../../domain/problem.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { templatePlugin } from '../../domain/template.ts';
import { mandateOf } from '../../turn/mandate.ts';
import { configOf, type FollowedSlot, followedSlots, isTransient, logicalSlots } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { pluginObstacle, undecodableWith } from '../view/output-plugins.ts';
import { lastPublished, wasAskedFor } from '../view/retirement.ts';
import { templateDatabase } from '../view/templates.ts';

const setting = 'output_plugin_libraries';

/** Missing output plugins, without which consumers get nothing from this server, now or after a promotion. */
export function pluginProblems(view: View, look: ServerLook): readonly Problem[] {
  const [here, followed] = [pluginsOn(look), pluginsOfFollowed(followedSlots(view))];
  // Template slots use this plugin.
  const templates = templateDatabase(view, look) !== null ? [templatePlugin] : [];
  const wanted = [...new Set([...declaredPlugins(view), ...here, ...followed, ...templates])].sort();
  const refused = wanted.filter((plugin) => pluginObstacle(look, plugin) === 'not_listed');
  const list = [...(look.settings.outputPlugins ?? []), ...refused];
  return wanted.flatMap((plugin): readonly Problem[] => {
    const why = undecodableWith(look, plugin);
    if (why === null) return [];
    const isRefused = refused.includes(plugin);
    // slotkeeper will add the plugin to the list itself.
    if (isRefused && mandateOf(view.self).runsServer && isListedByUs(view, plugin)) return [];
    return [
      {
        code: isRefused ? 'output_plugin_refused' : 'output_plugin_missing',
        subject: plugin,
        severity: 'error',
        what: `${sentenceOf(why)}; slots that use it cannot be read on this server`,
        fix: isRefused
          ? hints.output_plugin_refused(siteOf(view), list)
          : hints.output_plugin_missing(siteOf(view), plugin),
      },
    ];
  });
}

/**
 * `output_plugin_libraries` of a managed server: the configured value, otherwise the present one, with the plugins of declared
 * slots and of those in their grace period. Empty if the server lacks the setting or is not known yet, because an older version
 * would not start with it.
 */
export function listedPlugins(view: View, configured: string | undefined): Readonly<Record<string, string>> {
  const inForce = view.local.look?.settings.outputPlugins ?? null;
  const needed = neededPlugins(view);
  if (inForce === null || needed.length === 0) return {};
  const names = configured === undefined ? inForce : namesIn(configured);
  return { [setting]: listOfNames([...new Set([...names, ...needed, templatePlugin])]) };
}

function isListedByUs(view: View, plugin: string): boolean {
  const needed = neededPlugins(view);
  return needed.includes(plugin) || (plugin === templatePlugin && needed.length > 0);
}

/** A slot that has lost its declaration must stay readable during its grace period. */
function neededPlugins(view: View): readonly string[] {
  const plugins = new Set(declaredPlugins(view));
  for (const [name, { plugin }] of lastPublished(view)?.logical ?? []) if (wasAskedFor(view, name)) plugins.add(plugin);
  return [...plugins].sort();
}

function declaredPlugins(view: View): readonly string[] {
  const config = configOf(view);
  return config === null ? [] : pluginsIn(config);
}

const pluginsIn = onceForEach(({ slots }: DynamicConfig): readonly string[] =>
  [...new Set([...slots.values()].flatMap((slot) => (slot.type === 'logical' ? slot.plugin : [])))].sort(),
);

const pluginsOn = onceForEach((look: ServerLook): ReadonlySet<string> => {
  // A slot in creation has no plugin for a moment.
  const slots = logicalSlots(look).filter((slot) => !isTransient(slot) && slot.plugin !== '');
  return new Set(slots.map(({ plugin }) => plugin));
});

const pluginsOfFollowed = onceForEach(
  (followed: readonly FollowedSlot[] | null): ReadonlySet<string> =>
    new Set(followed?.map(({ report }) => report.plugin)),
);
