// Starting and stopping the local server as its host does. A server that is started past its unit is lost to systemd, and one that
// is stopped past it may be started again at once.

import { existsSync } from 'node:fs';
import process from 'node:process';
import { shell } from '../../base/command.ts';
import { describeError } from '../../base/errors.ts';
import { type Awaited, superviseShutdown } from '../../manage/postgres/server/shutdown-progress.ts';
import { stopOrphans } from '../../manage/postgres/server/stop-server.ts';
import { runCommand } from '../../postgres/control/command.ts';
import { serverControl } from '../../postgres/control/control.ts';
import { debianClusterIn } from '../../postgres/control/debian-cluster.ts';
import type { ManagedContext } from '../../postgres/control/managed-context.ts';
import { pause } from '../../postgres/control/pause.ts';
import { whyNotInstalled } from '../../postgres/control/program.ts';
import {
  restartingUnitOf,
  unitOf,
  untilUnitHasEnded,
  untilUnitHasStarted,
} from '../../postgres/control/server-unit.ts';
import { type StartEnvironment, startEnvironmentOf } from '../../postgres/control/start-environment.ts';
import { postmasterPid, runningPostmaster } from '../../postgres/files/data-directory.ts';
import { lastStartOn } from '../../postgres/files/last-start.ts';
import type { Program } from '../../postgres/managed-settings.ts';
import type { CommandLine, ControlSettings } from '../../postgres/settings.ts';
import { signal as send } from '../../process/signals.ts';
import { unitsStarting } from '../doctor/boot-units.ts';

export type HostStart =
  /** `postgresql.commands.start`. */
  | { readonly kind: 'command' }
  | { readonly kind: 'unit'; readonly unit: string }
  | { readonly kind: 'debian'; readonly major: string; readonly cluster: string }
  /** The last start again. `like`: the environment of the running server; null = it is stopped. */
  | { readonly kind: 'repeated'; readonly like: StartEnvironment | null }
  | { readonly kind: 'unknown' };

const pollMs = 10;

/** Call it before the server is stopped for a step that needs this program. */
export function expectInstalled({ settings }: ManagedContext, program: Program): void {
  const missing = whyNotInstalled(settings, program);
  if (missing !== null) throw new Error(`${missing}; nothing was changed`);
}

/** Call it before the server is stopped, because a running one shows most. */
export async function howItStarts({ place }: ManagedContext, control: ControlSettings): Promise<HostStart> {
  if (control.kind === 'commands') return { kind: 'command' };
  const { root } = place.directory;
  const debian = debianClusterIn(place.configDir);
  const units = await unitsOf(root, debian);
  const [unit] = units;
  if (unit !== undefined) return units.length === 1 ? { kind: 'unit', unit } : { kind: 'unknown' };
  if (debian !== null) return { kind: 'debian', ...debian };
  if ((await lastStartOn(root)) === null) return { kind: 'unknown' };
  const pid = await postmasterPid(place.directory);
  return { kind: 'repeated', like: pid === null ? null : await startEnvironmentOf(pid) };
}

async function unitsOf(root: string, debian: ReturnType<typeof debianClusterIn>): Promise<readonly string[]> {
  if (!existsSync('/run/systemd/system')) return [];
  const running = await unitOf(root);
  if (running !== null) return [running];
  return debian === null ? unitsStarting(root) : [`postgresql@${debian.major}-${debian.cluster}.service`];
}

/** The start as an instruction for an operator. */
export function startText(start: HostStart): string {
  if (start.kind === 'unit') return `run \`${shell`systemctl start ${start.unit}`.text}\` as root`;
  if (start.kind === 'debian') return `run \`${shell`pg_ctlcluster ${start.major} ${start.cluster} start`.text}\``;
  return 'start PostgreSQL as this host usually does';
}

/** Throws if the server does not run afterwards. It may still be replaying WAL. */
export async function startOnHost(work: ManagedContext, control: ControlSettings, start: HostStart): Promise<void> {
  const { settings, place } = work;
  const ownControl = control.kind === 'pg_ctl' ? { ...control, binDir: settings.binDir } : control;
  const server = serverControl(ownControl, place.directory, settings.timeouts, settings.clock);
  switch (start.kind) {
    case 'unknown':
      throw new Error('it is not known how this host starts the server');
    case 'command':
      return server.start(null);
    case 'repeated':
      return server.start(start.like);
    case 'unit':
      return run(work, ['systemctl', '--no-ask-password', 'start', start.unit]);
    case 'debian':
      return run(work, ['pg_ctlcluster', start.major, start.cluster, 'start']);
  }
}

/** A fast shutdown. `awaited` limits how long walsenders may delay it. */
export async function stopOnHost(
  work: ManagedContext,
  control: ControlSettings,
  awaited: Awaited,
  signal: AbortSignal,
): Promise<void> {
  const { directory } = work.place;
  const { clock } = work.settings;
  const serversUnit = await unitOf(directory.root);
  // systemd stops a unit that is still starting by SIGTERM, not by its stop command. That is a smart shutdown, which may never end.
  if (serversUnit !== null) await untilUnitHasStarted(serversUnit, clock);
  const postmaster = await runningPostmaster(directory);
  if (postmaster === null) return stopOrphans(directory, clock);
  signal.throwIfAborted();
  const unit = control.kind === 'commands' ? null : serversUnit;
  let failure: string | null = null;
  if (control.kind === 'commands') {
    // The command waits for the shutdown, which may need supervision meanwhile.
    void run(work, control.stop).catch((error: unknown) => (failure = describeError(error)));
  } else if (unit === null || !(await stopsUnit(work, unit, postmaster.pid))) {
    send(postmaster, 'SIGINT');
  }
  const supervise = superviseShutdown(directory, postmaster.pid, awaited, clock);
  while ((await postmasterPid(directory)) === postmaster.pid) {
    expectNoFailure(failure);
    signal.throwIfAborted();
    supervise();
    await pause(clock, pollMs, signal);
  }
  await stopOrphans(directory, clock);
  if (unit !== null) await untilUnitHasEnded(unit, clock);
}

function expectNoFailure(failure: string | null): void {
  if (failure !== null) throw new Error(`postgresql.commands.stop failed: ${failure}`);
}

/** False = this user may not stop the unit, but may stop its server. */
async function stopsUnit(work: ManagedContext, unit: string, pid: number): Promise<boolean> {
  try {
    await run(work, ['systemctl', '--no-ask-password', '--no-block', 'stop', unit]);
    return true;
  } catch (cause) {
    if (process.geteuid?.() !== 0 && (await restartingUnitOf(pid)) === null) return false;
    throw new Error(`could not stop ${unit}; run this command as root: ${describeError(cause)}`, { cause });
  }
}

function run({ settings }: ManagedContext, [file, ...args]: CommandLine): Promise<void> {
  return runCommand({ file, args, user: null }, { clock: settings.clock, timeoutMs: settings.timeouts.startMs });
}
