import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { equal } from '../base/equal.ts';
import { type AgentConfig, loadAgentConfig, type LoadedConfig } from '../config/agent.ts';
import { besidePatroni, bootstrapNote } from '../config/patroni-file.ts';
import { adopt } from '../config/reload.ts';
import type * as Runner from '../daemon/run.ts';
import { assumeMajor } from '../postgres/connection/event-triggers.ts';
import { dataDirectory } from '../postgres/files/data-directory.ts';
import { majorOnDisk } from '../postgres/files/recovery-signal.ts';
import { bounded } from '../process/bounded.ts';
import { type ExitCode, exitCodes } from './exit-code.ts';
import { ConfigurationError, mistakes, UsageError } from './failure.ts';
import { gatherEvidence } from './mode/evidence.ts';
import { type Beside, besideBy, describeBeside } from './mode/mode.ts';
import { tuneForSlots } from './runtime.ts';
import type { Terminal } from './terminal/terminal.ts';
import { programVersion } from './version.ts';

/** Which agent's file a command reads, and what the command line overrides in it. */
export interface AgentFileOptions {
  readonly configFile: string;
  /** `--ha`, as it was given; null = not given. */
  readonly ha: string | null;
}

/** How often an agent whose mode is not settled looks for further evidence. */
const reviewEveryMs = 1_000;
/** The disk of the data may hang, and its version is only a hint. */
const versionWithinMs = 500;

/** `slotkeeper agent`: runs until it is told to stop. */
export async function agent(
  options: AgentFileOptions & { readonly replace?: boolean; readonly validateConfig?: boolean },
  terminal: Terminal,
): Promise<ExitCode> {
  const hadFile = existsSync(options.configFile);
  let given = await configAsGiven(options, terminal);
  const replaces = options.replace === true;
  if (options.validateConfig === true) {
    if (replaces) {
      const config = await agentConfig(options, terminal);
      await (await import('./replacement.ts')).checkReplacement(config, terminal.stop);
    }
    const awaited = await (await import('./config/start-files.ts')).checkStartFiles(given);
    for (const note of [...given.notes, ...awaited]) terminal.err(`warning: ${note}`);
    terminal.out(`${options.configFile} is valid`);
    return exitCodes.ok;
  }
  if (replaces && given.ha !== 'manage')
    throw new UsageError('--replace needs ha: manage; in the other modes, stop the agent and start the new one');
  // Loaded late, so that a wrong configuration is reported at once.
  const { runAgent } = await loadRunner();
  const { env, stop, onHangup } = terminal;
  if (replaces) await (await import('./replacement.ts')).checkBeforeReplacing(given, stop);
  for (;;) {
    const beside = await besideNow(given, stop);
    const config = inMode(given, beside);
    const read = async (): Promise<LoadedConfig> => {
      // The environment must not stand in for a file that has disappeared.
      const loaded = await load(options, hadFile && !existsSync(options.configFile) ? { env: {} } : terminal);
      if (!('config' in loaded) || loaded.config.ha === 'manage') return loaded;
      given = adopt(given, loaded.config).config;
      return { config: inMode(loaded.config, beside) };
    };
    const review = new AbortController();
    if (beside !== null) void reviewMode(() => given, beside, review);
    const ended = await runAgent(config, {
      agentVersion: programVersion(),
      env,
      file: { path: options.configFile, read },
      onHangup,
      stop,
      replaces,
      outdated: review.signal,
      onSlots: tuneForSlots,
      ...(beside === null ? {} : { modeNote: describeBeside(beside, config.scope, config.restapi.listen.port) }),
    }).finally(() => review.abort());
    if (ended === 'stopped') return exitCodes.ok;
  }
}

/** Aborts `review` as soon as the evidence calls for another mode or port than `first` did. Ends when both are known. */
async function reviewMode(given: () => AgentConfig, first: Beside, review: AbortController): Promise<void> {
  const { signal } = review;
  const portsWith = (beside: Beside): readonly number[] => {
    const { listen, connectAddress } = inMode(given(), beside).restapi;
    return [listen.port, connectAddress.port];
  };
  let { isModeKnown, isPortKnown } = first;
  while (!(isModeKnown && isPortKnown) && (await delay(reviewEveryMs, true, { signal }).catch(() => false))) {
    const evidence = await gatherEvidence(given(), signal).catch(() => null);
    if (evidence === null) continue;
    const beside = besideBy(given().patroni, evidence);
    if (beside === null) {
      // A Patroni that was known to be here has only stopped.
      if (!isModeKnown) review.abort();
      continue;
    }
    if (beside.patroniPort !== null && !equal(portsWith(beside), portsWith(first))) review.abort();
    isModeKnown ||= beside.isModeKnown;
    isPortKnown ||= beside.isPortKnown;
  }
}

/** The configuration of an agent, in the mode that it would run in now. Throws ConfigurationError with everything that is wrong with it. */
export async function agentConfig(
  options: AgentFileOptions,
  terminal: Pick<Terminal, 'env' | 'stop'>,
): Promise<AgentConfig> {
  const given = await configAsGiven(options, terminal);
  return inMode(given, await besideNow(given, terminal.stop));
}

async function besideNow(given: AgentConfig, signal: AbortSignal): Promise<Beside | null> {
  return given.ha === 'manage' ? null : besideBy(given.patroni, await gatherEvidence(given, signal));
}

function inMode(given: AgentConfig, beside: Beside | null): AgentConfig {
  if (beside === null) return given;
  return { ...besidePatroni(given, beside.patroniPort), notes: given.notes.filter((note) => note !== bootstrapNote) };
}

async function configAsGiven(options: AgentFileOptions, terminal: Pick<Terminal, 'env'>): Promise<AgentConfig> {
  const loaded = await load(options, terminal);
  if ('config' in loaded) return loaded.config;
  if (loaded.isEmpty === true)
    throw new ConfigurationError(`${options.configFile} has no settings yet; run slotkeeper init to write them`, []);
  throw new ConfigurationError(`${mistakes(loaded.problems)} in ${options.configFile}`, loaded.problems);
}

async function load({ configFile, ha }: AgentFileOptions, { env }: Pick<Terminal, 'env'>): Promise<LoadedConfig> {
  const loaded = await loadAgentConfig(configFile, env, ha === null ? [] : [['--ha', ['ha'], ha]]);
  if ('config' in loaded) {
    const major = await bounded(versionWithinMs, majorOnDisk(dataDirectory(loaded.config.postgresql.dataDir)));
    if (major.kind === 'done') assumeMajor(major.value);
  }
  return loaded;
}

/** Other commands use this module too, and need none of the agent's code. */
export function loadRunner(): Promise<typeof Runner> {
  return import('../daemon/run.ts');
}
