import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import { pause } from './pause.ts';

/** The distribution's systemd unit among the control groups of a process; null = it runs in none. */
export function unitIn(controlGroups: string): string | null {
  return /\/(postgresql[^/\n]*\.service)$/m.exec(controlGroups)?.[1] ?? null;
}

const pollMs = 50;
/** More than a unit needs to stop when its server has already ended. */
const timeoutMs = 10_000;

/**
 * Resolves when systemd has finished with a unit whose server was stopped without systemd. systemd then runs the unit's
 * stop command as well (systemd.service(5), `ExecStop=`). That would stop the server that was just started in its
 * place.
 */
export async function untilUnitHasEnded(unit: string, clock: Clock, systemctl = 'systemctl'): Promise<void> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  while (clock.monotonicMs() < deadlineMs) {
    const state = await promisify(execFile)(systemctl, ['show', '--property=ActiveState', unit], { timeout: timeoutMs })
      .then(({ stdout }) => stdout.trim())
      // Without systemctl, systemd does not manage this server.
      .catch(() => '');
    if (state !== 'ActiveState=active' && state !== 'ActiveState=deactivating') return;
    await pause(clock, pollMs);
  }
}
