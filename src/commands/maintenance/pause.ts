import { printable } from '../../base/printable.ts';
import { configIn, isPausedIn, timesIn } from '../../cluster/config.ts';
import { unfencedIn } from '../../cluster/former-leader.ts';
import { promotesItself } from '../../cluster/members.ts';
import { resumeWarning } from '../../cluster/rescue-words.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { scopeKeys } from '../../consul/keys.ts';
import { leaderName } from '../../domain/cluster.ts';
import { askMember } from '../../peer/member-rest.ts';
import { noKeysText, type ClusterReading } from '../cluster.ts';
import { presentConfig, withConfigured, writeConfig } from '../config/edit-config.ts';
import { rememberedConfig } from '../config/remembered-config.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { ConfigurationError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { unlessInterrupted, waitForKeys } from '../waiting.ts';
import { type ConfigDocument, patchConfigDocument } from '../../domain/config-document.ts';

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
    const { keys } = reading;
    const present = (wanted ? null : await lostInPause(reading, terminal)) ?? presentConfig(reading);
    if (isPausedIn(keys) === wanted) throw new Error(`Cluster is ${wanted ? 'already' : 'not'} paused`);
    if (!wanted) refuseUnconfigured(reading);
    const warning = wanted ? null : (resumeWarning(keys) ?? (await silentLeaderWarning(reading, terminal.stop)));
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

/** Only a leader restores a lost configuration, and a pause keeps members from becoming one. Null = that is not the case. */
async function lostInPause(
  { isConfigLost, keys, access }: ClusterReading,
  { err, stop }: Terminal,
): Promise<ConfigDocument | null> {
  if (!isConfigLost || !promotesItself(keys) || leaderName(keys) !== null || !isPausedIn(keys)) return null;
  const remembered = await rememberedConfig(keys, access.rest, stop);
  if (remembered !== null)
    err(printable(`Consul has no configuration, so the one that ${remembered.member} remembers is restored`));
  if (remembered?.differing[0] !== undefined)
    err(printable(`Warning: that of ${remembered.differing.join(', ')} differs; check it with slotkeeper show-config`));
  return remembered?.document ?? null;
}

const answerMs = 2_000;

/** The leader key outlives a dead host, and nobody replaces a leader that has not seen the resume. */
async function silentLeaderWarning({ keys, access }: ClusterReading, stop: AbortSignal): Promise<string | null> {
  const leader = unfencedIn(keys)?.leader;
  const apiUrl = keys.members.get(leader ?? '')?.value?.apiUrl;
  if (apiUrl == null) return null;
  const asked = askMember(access.rest, apiUrl, { method: 'GET', path: '/liveness', timeoutMs: answerMs }, stop);
  return asked.then(
    () => null,
    () =>
      `the agent of the leader ${leader} does not answer; if its host is down, no member will take over by itself, and slotkeeper status will print the command that promotes one`,
  );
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
