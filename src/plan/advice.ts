import { identifiers, inProse, settingNames, shell, sql, typed } from '../base/command.ts';
import { isTaggedOut } from '../cluster/candidates.ts';
import { hasPatroni, leaderName } from '../domain/cluster.ts';
import type { Ha } from '../domain/config.ts';
import { listOfNames } from '../domain/list-setting.ts';
import { majorOf } from '../domain/version.ts';
import { configOf, isPaused } from '../view/select.ts';
import type { View } from '../view/view.ts';

/** Who configures the server. Null = not slotkeeper, and without a cluster configuration it is unknown whether Patroni does. */
export function modeOf(view: View): Ha | null {
  if (view.self.ha === 'manage') return 'manage';
  const config = configOf(view);
  const { keys } = view.consul;
  if (config?.patroni != null || (keys !== null && hasPatroni(keys))) return 'beside';
  return config === null ? null : 'observe';
}

/** A list is written whole, so it must include the entries that the server has now. */
export type ParameterValue = string | number | readonly string[];

/**
 * Advice to set a parameter of PostgreSQL. Where Patroni or slotkeeper manages the server, it belongs in the cluster
 * configuration: `ALTER SYSTEM` would reach one member only, and would either have no effect or override that configuration.
 */
export function setParameter(
  view: View,
  name: string,
  value: ParameterValue,
  needs: 'reload' | 'restart',
  which: 'all' | 'pending' = 'all',
): string {
  const { scope, managed } = view.self;
  const text = typeof value === 'object' ? listOfNames(value) : String(value);
  // The value of an assignment is YAML.
  const yaml = /^\w[\w ,.]*$/.test(text) ? text : JSON.stringify(text);
  const setting = `set ${name} to '${inProse(text)}'`;
  const then = (restart: string): string => (needs === 'restart' ? `, then ${restart}` : '');
  const mode = modeOf(view);
  if (mode === 'manage') {
    // The agent's file overrides the cluster configuration.
    const change =
      managed?.parameters[name] === undefined
        ? typed(shell`slotkeeper edit-config --set postgresql.parameters.${name}=${yaml}`)
        : `${setting} under postgresql.parameters in the agent's file and run \`slotkeeper reload\``;
    return change + then(restartCommand(view, which));
  }
  if (mode === 'beside')
    return (
      typed(shell`patronictl edit-config ${scope} --pg ${name}=${yaml}`) +
      then(typed(shell`patronictl restart ${scope}`))
    );
  if (mode === null || view.local.look?.settings.forbidsAlterSystem === true)
    return `${setting} in the server's configuration, then ${needs} the server`;
  const statement = sql`ALTER SYSTEM SET ${settingNames([name])} = ${typeof value === 'object' ? identifiers(value) : value};`;
  // Before PostgreSQL 13, a reload does not change a standby's slot.
  const isFixed = name === 'primary_slot_name' && majorOf(view.local.look?.versionNum ?? Infinity) < 13;
  return needs === 'restart' || isFixed
    ? `${typed(statement)} then restart the server`
    : typed({ text: `${statement.text} SELECT pg_reload_conf();` });
}

/** Advice to undo an `ALTER SYSTEM`, which is right in every mode: nothing else overrides such a setting. */
export function resetParameter(name: string): string {
  return typed(sql`ALTER SYSTEM RESET ${settingNames([name])}; SELECT pg_reload_conf();`);
}

/** The command that restarts members with `ha: manage`. `--rolling` spares the leader, but is refused without a switchover. */
export function restartCommand(view: View, which: 'all' | 'pending'): string {
  const { keys } = view.consul;
  const hasSuccessor =
    keys !== null &&
    [...keys.members].some(
      ([name, { value }]) => name !== leaderName(keys) && value !== null && !isTaggedOut(value.tags),
    );
  const rolling = hasSuccessor && !isPaused(view) ? ' --rolling' : '';
  return typed({ text: `slotkeeper restart${rolling}${which === 'pending' ? ' --pending' : ''}` });
}
