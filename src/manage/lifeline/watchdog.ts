import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { access, readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { describeError } from '../../base/errors.ts';
import { shellWord } from '../../base/quote.ts';
import type { WatchdogNeeds } from '../../domain/lease.ts';
import { machineMs, type WatchdogSettings } from './message.ts';

/**
 * The machine's watchdog, which resets the machine when nothing has written to the device in time. It is the last
 * protection if the lifeline itself cannot run. The driver sets the timeout, because Node.js cannot make the ioctl call
 * for it.
 */
export interface Watchdog {
  /**
   * Why a server may not accept writes for the next `leaseMs` under this watchdog; null = it may. Opens the device,
   * which has to be fed from then on.
   */
  refusal(leaseMs: number): Promise<string | null>;
  /**
   * Keeps feeding the device so that the reset follows a fence at `deadlineMs`, and precedes any successor. Infinity = the server
   * is fenced. If the timeout does not fit and the watchdog is not `required`, it is fed until the deadline and fires late.
   */
  guardUntil(deadlineMs: number): void;
  /** The latest time for a fence that precedes the reset. Earlier than the deadline only if the device could not be fed. */
  fenceByMs(): number;
  /** Disarms and closes it. */
  close(): void;
}

const usualSysfs = '/sys/class/watchdog';
/** The latest reset after the lifeline's deadline. A successor can come 1,000 ms after that deadline. */
const resetAfterMs = 800;
const fenceNeedsMs = 600;
const feedEveryMs = 100;
const feedByte = '\0';
/** Without it, the driver takes the close for a crash, and its timeout goes on. */
const magicClose = 'V';

/** `onTrouble` gets the reason if it cannot be used. `sysfs`: where the system lists its watchdogs. */
export function watchdogOf(
  { mode, device }: WatchdogSettings,
  onTrouble: (text: string) => void,
  sysfs = usualSysfs,
  nowMs: () => number = machineMs,
): Watchdog {
  let fedAtMs = -Infinity;
  let feedUntilMs = -Infinity;
  let timer: NodeJS.Timeout | undefined;
  let opened: { readonly fd: number; readonly timeoutMs: number } | null = null;
  const open = async (): Promise<{ readonly fd: number; readonly timeoutMs: number }> => {
    // The timeout is read first: once the device is open, the machine is reset unless somebody feeds it.
    const timeoutMs = await timeoutOf(device, sysfs);
    fedAtMs = nowMs();
    return { fd: openSync(device, constants.O_WRONLY), timeoutMs };
  };
  const write = (text: string): void => {
    try {
      if (opened !== null) writeSync(opened.fd, text);
    } catch (error) {
      onTrouble(`could not send a keepalive to the watchdog ${device}: ${describeError(error)}`);
    }
  };
  const feed = (): void => {
    const atMs = nowMs();
    if (atMs > feedUntilMs) return;
    write(feedByte);
    fedAtMs = atMs;
  };
  return {
    async refusal(leaseMs) {
      if (mode === 'off') return null;
      try {
        opened ??= await open();
      } catch (error) {
        const why = unusable(device, error);
        if (mode === 'required') return why;
        // Most machines have none.
        if (!isAbsent(error)) onTrouble(why);
        return null;
      }
      if (opened.timeoutMs <= leaseMs) return null;
      const why = tooSlow(device, opened.timeoutMs, leaseMs);
      if (mode !== 'required') {
        onTrouble(why);
        return null;
      }
      this.close();
      return why;
    },
    guardUntil(deadlineMs) {
      if (opened === null) return;
      const lastFeedMs = deadlineMs + resetAfterMs - opened.timeoutMs;
      feedUntilMs = mode !== 'required' && lastFeedMs < nowMs() ? deadlineMs : lastFeedMs;
      feed();
      timer ??= setInterval(feed, feedEveryMs).unref();
    },
    fenceByMs: () => (opened === null ? Infinity : fedAtMs + opened.timeoutMs - fenceNeedsMs),
    close() {
      clearInterval(timer);
      timer = undefined;
      if (opened === null) return;
      write(magicClose);
      closeSync(opened.fd);
      opened = null;
    },
  };
}

/** Why the device could not guard such a lease; null = no obstacle is known. Does not open it, because that would arm it. */
export async function watchdogObstacle(device: string, leaseMs: number, sysfs = usualSysfs): Promise<string | null> {
  try {
    await access(device, constants.W_OK);
    const timeoutMs = await timeoutOf(device, sysfs);
    return timeoutMs <= leaseMs ? null : tooSlow(device, timeoutMs, leaseMs);
  } catch (error) {
    return unusable(device, error);
  }
}

/** What the device requires of a lease; null = it is not usable, so no reset has to be awaited. Does not open it. */
export async function watchdogNeeds(
  { mode, device, safetyMargin = 0 }: WatchdogSettings,
  sysfs = usualSysfs,
): Promise<WatchdogNeeds | null> {
  try {
    await access(device, constants.W_OK);
    const timeoutMs = await timeoutOf(device, sysfs);
    return {
      timeoutMs: mode === 'required' ? timeoutMs : 0,
      marginMs: safetyMargin < 0 ? 'half' : safetyMargin * 1_000,
    };
  } catch {
    return null;
  }
}

function unusable(device: string, error: unknown): string {
  return `the watchdog ${device} cannot be used: ${describeError(error)}`;
}

function tooSlow(device: string, timeoutMs: number, leaseMs: number): string {
  return (
    `the timeout of the watchdog ${device}, ${timeoutMs / 1_000} s, is longer than the lease allows: ` +
    `wdctl --settimeout ${Math.max(1, Math.floor(leaseMs / 1_000))} ${shellWord(device)}`
  );
}

function isAbsent(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ENOENT';
}

/** `/dev/watchdog` is the first one, `/dev/watchdog2` is the one of that name. */
async function timeoutOf(device: string, sysfs: string): Promise<number> {
  const name = basename(device);
  const text = await readFile(`${sysfs}/${name === 'watchdog' ? 'watchdog0' : name}/timeout`, 'utf8');
  const seconds = Number.parseInt(text, 10);
  if (!(seconds > 0)) throw new Error(`its timeout is ${JSON.stringify(text.trim())}`);
  return seconds * 1_000;
}
