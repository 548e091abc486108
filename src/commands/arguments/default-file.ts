import { access } from 'node:fs/promises';
import { hasCode } from '../../base/errors.ts';
import type { Terminal } from '../terminal/terminal.ts';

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
  describe: "The agent's configuration file",
} as const;

/**
 * The agent's file: the argument, else this host's, else PATRONICTL_CONFIG_FILE. That variable is set for patronictl, often to another
 * cluster's file, and these commands act on the local server. The file that a package installs has no settings, and does not count.
 */
export async function agentFileOf(
  argument: string | undefined,
  { env, err }: Pick<Terminal, 'env' | 'err'>,
  defaultFile = defaultConfigFile,
): Promise<string> {
  if (argument !== undefined) return argument;
  const named = env['PATRONICTL_CONFIG_FILE'] ?? '';
  if (named === '' || named === defaultFile) return defaultFile;
  // A folder that cannot be entered may have the file.
  const isAbsent = await access(defaultFile).then(
    () => false,
    (error: unknown) => hasCode(error, 'ENOENT'),
  );
  if (isAbsent) return named;
  const { contentsOf } = await import('../../config/cluster-access.ts');
  if ((await contentsOf(named)) === 'for_clients') return defaultFile;
  if ((await contentsOf(defaultFile)) === 'nothing') return named;
  err(`warning: using ${defaultFile}; to use the file in PATRONICTL_CONFIG_FILE, name it with -c`);
  return defaultFile;
}
