import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { accessFile, type AccessOptions } from '../../config/cluster-access.ts';
import { agentPolicy, readerPolicy } from '../../consul/policy.ts';
import { defaultConfigFile } from '../arguments/default-file.ts';
import { accessFor } from '../cluster.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';

export interface PolicyOptions extends AccessOptions {
  readonly holder: 'agent' | 'reader';
  /** The names of the Consul agents on the members' hosts. */
  readonly nodes: readonly string[];
}

/** `slotkeeper policy`: prints ACL rules. It does not contact Consul, because no token may exist yet. */
export async function policy(options: PolicyOptions, terminal: Terminal): Promise<ExitCode> {
  const { holder, nodes } = options;
  if (holder === 'reader' && nodes.length > 0) throw new UsageError('--node applies only to the policy for agents');
  if (nodes.includes('')) throw new UsageError('--node needs the name of a Consul node');
  const file = accessFile(options, terminal.env, defaultConfigFile);
  // PATRONICTL_CONFIG_FILE may name the file that `init` is about to write.
  const isUnwritten = options.configFile === null && options.scope !== null && file !== null && !existsSync(file);
  const access = await accessFor(isUnwritten ? { ...options, configFile: '' } : options, terminal);
  if (holder === 'reader') {
    terminal.out(readerPolicy(access));
    return exitCodes.ok;
  }
  const isGuessed = nodes.length === 0 && access.consul.checks.length > 0;
  if (isGuessed)
    terminal.err(
      `slotkeeper: consul.checks is set, so this policy covers only the Consul node ${hostname()}; name each member's node with --node`,
    );
  terminal.out(agentPolicy(access, isGuessed ? [hostname()] : nodes));
  return exitCodes.ok;
}
