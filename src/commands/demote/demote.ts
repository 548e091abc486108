// `slotkeeper demote` is the first half of a planned switchover: it stops the primary so that a standby has all of its WAL.

import { describeError } from '../../base/errors.ts';
import { listed } from '../../base/listed.ts';
import { stalledConsumersIn } from '../../cluster/consumers.ts';
import { rankingIn } from '../../cluster/known-servers.ts';
import { addressOf, lastLeaderIn } from '../../cluster/members.ts';
import { bestStandby } from '../../cluster/ranking.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { ControlData } from '../../domain/disk.ts';
import { formatLsn } from '../../domain/lsn.ts';
import { withinCluster } from '../../domain/server-evidence.ts';
import type { ServerLook } from '../../domain/server.ts';
import { connectLocally, majorOf } from '../../manage/postgres/conf/own-server.ts';
import { controlData } from '../../manage/postgres/data/inspect.ts';
import { checkpointLocally } from '../../manage/postgres/server/run-server.ts';
import { everything } from '../../manage/postgres/server/shutdown-progress.ts';
import { physicalWalsenders } from '../../manage/postgres/sql/walsenders.ts';
import { pause } from '../../postgres/control/pause.ts';
import { postmasterPid } from '../../postgres/files/data-directory.ts';
import { readLockFile } from '../../postgres/files/lock-file.ts';
import { ServerError } from '../../postgres/port.ts';
import { hasBeenStandby, markPrimary, signalFilesSince } from '../../postgres/files/recovery-signal.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import { type Host, type HostOptions, onHost } from '../host/host-command.ts';
import { expectInstalled, howItStarts, startText, stopOnHost } from '../host/host-control.ts';
import { removeRecoveryTarget } from '../host/host-settings.ts';
import { membersBeside, type Target } from '../promote/ask-servers.ts';
import { toJson } from '../terminal/json.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { unlessInterrupted } from '../waiting.ts';
import { confirmsWal, isStreamTo, objectionsTo } from './successor.ts';

export interface DemoteOptions extends HostOptions {
  readonly candidate: string | null;
}

const instead = { beside: 'run patronictl switchover', manage: 'run slotkeeper switchover' };

/** How long consumers may delay the shutdown. One that is cut off gets its unconfirmed rows again. */
const consumersMs = 5_000;
/** The successor has confirmed the WAL before the shutdown ends, so this only covers slow answers, of up to 5 s each. */
const confirmedWithinMs = 15_000;
/** How long the agent has for publishing the consumers' last positions. */
const publishedWithinMs = 5_000;
const pollMs = 50;

export async function demote(options: DemoteOptions, terminal: Terminal): Promise<ExitCode> {
  const work = onHost(options, terminal, instead, (host) => demoteOn(host, options, terminal));
  await unlessInterrupted(
    work,
    terminal,
    'interrupted; a shutdown that has begun continues, so run slotkeeper demote again',
  );
  return exitCodes.ok;
}

async function demoteOn(host: Host, options: DemoteOptions, terminal: Terminal): Promise<void> {
  const { config, work, keys, say } = host;
  const { name } = config;
  const { directory } = work.place;
  if (await hasBeenStandby(directory.root)) throw new Error(`${name} is a standby; run this on the primary's host`);
  await refuseSecondPrimary(host);
  expectInstalled(work, 'pg_controldata');
  const successor = successorIn(keys, name, options.candidate);
  const stalled = stalledConsumersIn(keys);
  const start = await howItStarts(work, config.postgresql.control);
  const look = await lookUnlessStopping(host);
  const refuseFor = (objections: readonly string[]): void => {
    for (const objection of objections) terminal.err(`slotkeeper: ${options.force ? 'warning: ' : ''}${objection}`);
    if (objections.length > 0 && !options.force) throw new Error(`${name} was not demoted; --force overrides that`);
  };
  if (look === null) {
    say(
      `${name} is no longer running, so only the WAL of ${successor} is checked; slotkeeper promote checks the rest.`,
    );
  } else {
    const objections = objectionsTo(successor, keys, name, look);
    refuseFor(objections);
    if (objections.length === 0) say(`${successor} streams, can be promoted, and keeps every slot.`);
    for (const slot of stalled)
      say(
        `The consumer of ${slot} confirms nothing. It holds up the shutdown for ${consumersMs / 1_000} s, and is then disconnected.`,
      );
  }
  const report = (end: ControlData['checkpointLsn'] | null): void => {
    const document = { member: name, successor, stalled_consumers: stalled, dry_run: options.dryRun, checkpoint: end };
    if (options.json) terminal.out(toJson(document));
  };
  if (options.dryRun) {
    say('Nothing was changed.');
    report(null);
    return;
  }
  if (look !== null) {
    await writeCheckpoint(host);
    // After the checkpoint, because that writes WAL on an idle server too.
    if (!(await confirmsWal(host, successor))) refuseFor([`${successor} does not confirm new WAL`]);
  }
  if ((await majorOf(work)) >= signalFilesSince) await removeRecoveryTarget(host);
  await stopPrimary(host, look === null ? null : successor);
  const control = await controlData(work, host.stop);
  const lack = await lackOf(host, successor, control);
  if (lack !== null)
    throw new Error(
      `${name} is stopped, but ${lack}. Promote no standby. Unless one has been promoted, ${startText(start)}; nothing is lost then`,
    );
  await markPrimary(directory, await majorOf(work));
  await host.awaitKeys(publishedWithinMs, (seen) => leaderName(seen) !== name);
  const others = [name, ...[...keys.members.keys()].filter((member) => member !== name && member !== successor)];
  say(`${name} is stopped, and ${successor} has all of its WAL. From now on ${name} starts only as a standby.`);
  say(`Next, run slotkeeper promote on ${successor}, then slotkeeper rejoin on ${listed(others)}.`);
  report(control.checkpointLsn);
}

/** The advice to start this server again would be harmful beside another primary. */
async function refuseSecondPrimary({ config, ports, keys, stop }: Host): Promise<void> {
  const last = leaderName(keys) ?? lastLeaderIn(keys) ?? config.name;
  if (last !== config.name)
    throw new Error(`the cluster's latest primary is ${last}; slotkeeper status says what to do with ${config.name}`);
  const ask = async ({ name, address }: Target): Promise<void> => {
    if (withinCluster(await ports.evidence.askServer(address, stop), keys.initialize?.value ?? null).kind === 'primary')
      throw new Error(`${name} is running as a primary; slotkeeper status says what to do with ${config.name}`);
  };
  await Promise.all(membersBeside(keys, config.name).map(ask));
}

function successorIn(keys: ClusterKeys, self: string, candidate: string | null): string {
  const others = [...keys.members.keys()].filter((name) => name !== self).sort();
  if (candidate !== null && !others.includes(candidate))
    throw new UsageError(
      `--candidate must be another member (${others.join(', ') || 'there is none'}), not "${candidate}"`,
    );
  const successor = candidate ?? bestStandby(rankingIn(keys))?.name;
  if (successor === undefined) throw new Error('no standby can be promoted; slotkeeper status says why');
  return successor;
}

/** Null = an earlier run has begun the shutdown. Throws if the server cannot be checked for another reason. */
export async function lookUnlessStopping({ work, ports, stop }: Host): Promise<ServerLook | null> {
  const { directory } = work.place;
  const wasRunning = (await postmasterPid(directory)) !== null;
  try {
    const look = await ports.server.look(stop);
    if ((await postmasterPid(directory)) !== null) return look;
    if (wasRunning) return null;
    throw new Error(`the server does not use ${directory.root}`);
  } catch (error) {
    const isStopping = (await readLockFile(directory.root))?.status === 'stopping';
    if (isStopping || ((await postmasterPid(directory)) === null && error instanceof ServerError)) return null;
    throw error;
  }
}

/** This shortens the shutdown's own checkpoint, during which nobody can write. */
async function writeCheckpoint({ work, say, stop }: Host): Promise<void> {
  say('Writing a checkpoint.');
  await checkpointLocally(work, stop).catch((error: unknown) => {
    stop.throwIfAborted();
    say(`The shutdown may take longer: ${describeError(error)}.`);
  });
}

/** `successor` null = the shutdown has begun, so its walsender can no longer be identified. */
async function stopPrimary(host: Host, successor: string | null): Promise<void> {
  const { work, config, keys, say, stop } = host;
  const { control } = config.postgresql;
  if (successor === null) return stopOnHost(work, control, everything, stop);
  const connection = await connectLocally(work, stop);
  const standbys = await connection.run(physicalWalsenders(), stop).finally(() => connection.close());
  const senders = standbys.filter((sender) => isStreamTo(sender, successor, keys)).map(({ pid }) => pid);
  say('Stopping the server.');
  const awaited = { ...everything, senders: senders.length === 0 ? null : new Set(senders), othersMs: consumersMs };
  await stopOnHost(work, control, awaited, stop);
}

/** Why the successor is not shown to have all WAL; null = it has. */
async function lackOf(host: Host, successor: string, { state, checkpointLsn }: ControlData): Promise<string | null> {
  const { ports, keys, work, stop } = host;
  const { clock } = work.settings;
  if (state !== 'shut down') return 'it was not shut down cleanly';
  const key = keys.members.get(successor);
  const address = key === undefined ? null : addressOf(key);
  if (address == null) return `the address of ${successor} is not known`;
  const untilMs = clock.monotonicMs() + confirmedWithinMs;
  for (;;) {
    const answer = await ports.evidence.askServer(address, stop);
    if (answer.kind === 'standby' && answer.position > checkpointLsn) return null;
    if (clock.monotonicMs() >= untilMs)
      return answer.kind === 'standby'
        ? `${successor} lacks its WAL after ${formatLsn(answer.position)}`
        : `${successor} does not answer as a standby`;
    await pause(clock, pollMs, stop);
  }
}
