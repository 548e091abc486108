import { existsSync } from 'node:fs';
import type { Environment } from '../../config/environment.ts';

/**
 * Where packages put the agent's file. `agent`, `plan` and `doctor` read it when no other is named; commands that only look for
 * the cluster read it when it is there, and nothing else says where Consul is.
 */
export const defaultConfigFile = '/etc/slotkeeper/slotkeeper.yml';

/** The argument that names another one. `agentFileOf` supplies its default. */
export const configFileArgument = {
  alias: 'c',
  type: 'string',
  defaultDescription: `"${defaultConfigFile}"`,
  describe: "The agent's configuration file; overrides PATRONICTL_CONFIG_FILE",
} as const;

/**
 * The agent's file: the argument, else PATRONICTL_CONFIG_FILE, else the default. That variable can also name a patronictl.yaml, which
 * describes no member and so does not hide this host's file.
 */
export async function agentFileOf(
  argument: string | undefined,
  env: Environment,
  defaultFile = defaultConfigFile,
): Promise<string> {
  if (argument !== undefined) return argument;
  const named = env['PATRONICTL_CONFIG_FILE'] ?? '';
  if (named === '') return defaultFile;
  if (!existsSync(defaultFile)) return named;
  const { isForClientsOnly } = await import('../../config/cluster-access.ts');
  return (await isForClientsOnly(named)) ? defaultFile : named;
}
