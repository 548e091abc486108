import { existsSync } from 'node:fs';
import { besidePatroni } from '../config/beside-patroni.ts';
import { besideWhoLeads } from './doctor/beside-patroni.ts';
import { loadAgentConfig, type AgentConfig, type LoadedConfig } from '../config/agent.ts';
import { exitCodes, type ExitCode } from './exit-code.ts';
import { ConfigurationError, mistakes } from './failure.ts';
import type { Terminal } from './terminal/terminal.ts';
import { programVersion } from './version.ts';

/** Which agent's file a command reads, and what the command line overrides in it. */
export interface AgentFileOptions {
  readonly configFile: string;
  /** `--ha`, as it was given; null = not given. */
  readonly ha: string | null;
}

/** `slotkeeper agent`: runs until it is told to stop. */
export async function agent(options: AgentFileOptions, terminal: Terminal): Promise<ExitCode> {
  const hadFile = existsSync(options.configFile);
  // Loaded late, so that a wrong configuration is reported at once.
  let config = await agentConfig(options, terminal);
  const { runAgent } = await import('../run.ts');
  const { env, stop, onHangup } = terminal;
  const read = async (): Promise<LoadedConfig> => {
    // The environment must not stand in for a file that has disappeared.
    const loaded = await load(options, hadFile && !existsSync(options.configFile) ? { env: {} } : terminal);
    // The file does not mention the Patroni that was found. REST may have moved to the port after Patroni's, and stays there.
    if (config.ha !== 'beside' || !('config' in loaded) || loaded.config.ha === 'manage') return loaded;
    return { config: besidePatroni(loaded.config, config.restapi.listen.port - 1) };
  };
  const file = { path: options.configFile, read };
  // If a Patroni appears, the agent starts again, and leaves everything but the slots to it.
  while ((await runAgent(config, { agentVersion: programVersion(), env, file, onHangup, stop })) === 'patroni_found') {
    config = await besideWhoLeads(config, stop);
  }
  return exitCodes.ok;
}

/** The configuration of an agent. Throws ConfigurationError with everything that is wrong with it. */
export async function agentConfig(
  options: AgentFileOptions,
  terminal: Pick<Terminal, 'env' | 'stop'>,
): Promise<AgentConfig> {
  const loaded = await load(options, terminal);
  if ('config' in loaded) return besideWhoLeads(loaded.config, terminal.stop);
  if (loaded.isEmpty === true)
    throw new ConfigurationError(`${options.configFile} has no settings yet; run slotkeeper init to write them`, []);
  throw new ConfigurationError(`${mistakes(loaded.problems)} in ${options.configFile}`, loaded.problems);
}

function load({ configFile, ha }: AgentFileOptions, { env }: Pick<Terminal, 'env'>): Promise<LoadedConfig> {
  return loadAgentConfig(configFile, env, ha === null ? [] : [['--ha', ['ha'], ha]]);
}
