/**
 * Where packages put the agent's file. `agent`, `plan` and `doctor` read it when no other is named; commands that only look for
 * the cluster read it when it is there, and nothing else says where Consul is.
 */
export const defaultConfigFile = '/etc/slotkeeper/slotkeeper.yml';

/** The argument that names another one. */
export const configFileArgument = {
  alias: 'c',
  type: 'string',
  default: defaultConfigFile,
  describe: "The agent's configuration file",
} as const;
