import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import { pause } from './pause.ts';

/** The distribution's systemd unit among the control groups of a process; null = it runs in none. */
export function unitIn(controlGroups: string): string | null {
  return /\/(postgresql[^/\n]*\.service)$/m.exec(controlGroups)?.[1] ?? null;
}

/** The same for a service of any name. */
export function serviceIn(controlGroups: string): string | null {
  return /\/([^/\n]+\.service)$/m.exec(controlGroups)?.[1] ?? null;
}

/** The systemd unit of a postmaster. A unit of another name must have it as its main process, unlike an agent's or Patroni's. */
export async function unitOfServer(
  pid: string,
  controlGroups: string,
  systemctl = 'systemctl',
): Promise<string | null> {
  const ofDistribution = unitIn(controlGroups);
  if (ofDistribution !== null) return ofDistribution;
  const unit = serviceIn(controlGroups);
  return unit !== null && (await propertyOf(unit, 'MainPID', systemctl)) === pid ? unit : null;
}

/** The systemd unit of the server on this data directory; null = none, or the directory is private. */
export async function unitOf(dataDir: string, proc = '/proc'): Promise<string | null> {
  const textOf = (...path: readonly string[]): Promise<string> => readFile(join(...path), 'utf8').catch(() => '');
  const [pid = ''] = (await textOf(dataDir, 'postmaster.pid')).split('\n', 1);
  const groups = pid === '' ? '' : await textOf(proc, pid, 'cgroup');
  return unitOfServer(pid, groups);
}

/** The unit that systemd would start again if its server were stopped without it; null = none is known. */
export async function restartingUnitOf(pid: number, proc = '/proc', systemctl = 'systemctl'): Promise<string | null> {
  const groups = await readFile(join(proc, String(pid), 'cgroup'), 'utf8').catch(() => '');
  const unit = serviceIn(groups);
  if (unit === null || (await propertyOf(unit, 'MainPID', systemctl)) !== String(pid)) return null;
  return ['always', 'on-success', 'on-failure'].includes(await propertyOf(unit, 'Restart', systemctl)) ? unit : null;
}

const pollMs = 50;
/** More than a unit needs to finish a start or a stop that its server has already completed. */
const timeoutMs = 10_000;

/**
 * Resolves when systemd has finished with a unit whose server was stopped without systemd. systemd then runs the unit's
 * stop command as well (systemd.service(5), `ExecStop=`). That would stop the server that was just started in its
 * place.
 */
export function untilUnitHasEnded(unit: string, clock: Clock, systemctl = 'systemctl'): Promise<void> {
  return whileUnitIs(['active', 'deactivating'], unit, clock, systemctl);
}

/** A server answers before the start job of its unit ends. A stop would cancel that job, and `systemctl start` would fail. */
export function untilUnitHasStarted(unit: string, clock: Clock, systemctl = 'systemctl'): Promise<void> {
  return whileUnitIs(['activating'], unit, clock, systemctl);
}

async function whileUnitIs(states: readonly string[], unit: string, clock: Clock, systemctl: string): Promise<void> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  while (clock.monotonicMs() < deadlineMs) {
    if (!states.includes(await propertyOf(unit, 'ActiveState', systemctl))) return;
    await pause(clock, pollMs);
  }
}

/** Empty = unknown. Without systemctl, systemd does not manage this server. */
function propertyOf(unit: string, name: string, systemctl: string): Promise<string> {
  return promisify(execFile)(systemctl, ['show', `--property=${name}`, unit], { timeout: timeoutMs }).then(
    ({ stdout }) => stdout.trim().replace(`${name}=`, ''),
    () => '',
  );
}
