import { effectiveCommands } from '../../cluster/commands.ts';
import type { CallbackCommands, ServerCommands } from '../../domain/server-commands.ts';
import { configOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

/** The operator's commands for this member; null = the cluster configuration is unknown, and so are they. */
export function commandsOf(view: View): ServerCommands | null {
  const config = configOf(view);
  return config === null ? null : effectiveCommands(view.self.managed?.commands ?? {}, config.lead);
}

/** Null = not known yet. The callbacks of the agent's file are known without the cluster configuration. */
export function callbacksOf(view: View): CallbackCommands | null {
  return view.self.managed?.commands?.callbacks ?? commandsOf(view)?.callbacks ?? null;
}
