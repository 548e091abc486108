import { printable } from '../../base/printable.ts';
import { configIn, isPausedIn, timesIn } from '../../cluster/config.ts';
import { resumeWarning } from '../../cluster/rescue.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { scopeKeys } from '../../consul/keys.ts';
import { noKeysText, type ClusterReading } from '../cluster.ts';
import { presentConfig, withConfigured, writeConfig } from '../config/edit-config.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { ConfigurationError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { unlessInterrupted, waitForKeys } from '../waiting.ts';
import { patchConfigDocument } from '../../domain/config-document.ts';

export interface PauseOptions extends AccessOptions {
  /** Wait until every member says that it knows. */
  readonly wait: boolean;
}

/** `slotkeeper pause`: nothing is promoted, restarted or dropped until `resume`. */
export function pause(options: PauseOptions, terminal: Terminal): Promise<ExitCode> {
  return setPause(options, true, terminal);
}

/** `slotkeeper resume`. */
export function resume(options: PauseOptions, terminal: Terminal): Promise<ExitCode> {
  return setPause(options, false, terminal);
}

function setPause(options: PauseOptions, wanted: boolean, terminal: Terminal): Promise<ExitCode> {
  return withConfigured(options, terminal, async (reading) => {
    if (reading.isNew) throw new Error(noKeysText(reading));
    const present = presentConfig(reading);
    const { keys } = reading;
    if (isPausedIn(keys) === wanted) throw new Error(`Cluster is ${wanted ? 'already' : 'not'} paused`);
    if (!wanted) refuseUnconfigured(reading);
    const warning = wanted ? null : resumeWarning(keys);
    if (warning !== null) terminal.err(printable(`Warning: ${warning}`));
    // In an invalid configuration, only an explicit value takes effect.
    const value = wanted || (configIn(keys) === null ? false : null);
    await writeConfig(reading, JSON.stringify(patchConfigDocument(present, { pause: value })), terminal.stop);
    // A member confirms after it has saved the change, which waits for a running action on its server.
    const timeoutMs = timesIn(keys).ttl * 1_000;
    if (options.wait && !(await isKnown(reading, wanted, timeoutMs, terminal))) return exitCodes.failure;
    terminal.out(`Success: cluster management is ${wanted ? 'paused' : 'resumed'}`);
    return exitCodes.ok;
  });
}

/** Once resumed, a member without a valid configuration would fence its server when necessary, but could not start it again. */
function refuseUnconfigured({ keys, configProblems }: ClusterReading): void {
  const isUnknown = [...keys.members.values()].some(({ value }) => value?.extras?.problems.includes('config_unknown'));
  if (isUnknown && configIn(keys) === null)
    throw new ConfigurationError('the cluster stays paused because its configuration is invalid', configProblems);
}

/** With a Patroni, its own members count. A Patroni that has not noticed the pause stops its server when it is stopped itself. */
async function isKnown(
  { access, consul }: ClusterReading,
  wanted: boolean,
  timeoutMs: number,
  terminal: Terminal,
): Promise<boolean> {
  const names = scopeKeys(access.namespace, access.scope);
  const everybody = waitForKeys({ consul, names }, timeoutMs, terminal.stop, (keys) => {
    const managers = [...keys.members].filter(([, { value }]) => value?.apiUrl != null);
    const left = managers.filter(([, { value }]) => value?.pause !== wanted).map(([name]) => name);
    return { isEnough: left.length === 0, seen: left };
  });
  const goesOn = `the cluster is ${wanted ? 'paused' : 'resumed'}; members will see the change without this command`;
  const unaware = await unlessInterrupted(everybody, terminal, goesOn);
  if (unaware.length === 0) return true;
  terminal.err(`${unaware.join(', ')} did not acknowledge the change within ${timeoutMs / 1_000} seconds`);
  return false;
}
