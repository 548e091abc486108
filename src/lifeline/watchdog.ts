import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { access, readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { describeError } from '../base/errors.ts';
import { shellWord } from '../base/quote.ts';
import type { WatchdogSettings } from './message.ts';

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
   * Feeds the watchdog if its timeout is not longer than `leaseMs`. If it is not `required`, it is also fed with a
   * longer timeout: a late reset is better than none.
   */
  feed(leaseMs: number): void;
  /** Disarms and closes it. */
  close(): void;
}

const usualSysfs = '/sys/class/watchdog';
const feedByte = '\0';
/** Without it, the driver takes the close for a crash, and its timeout goes on. */
const magicClose = 'V';

/** `onTrouble` gets the reason if it cannot be used. `sysfs`: where the system lists its watchdogs. */
export function watchdogOf(
  { mode, device }: WatchdogSettings,
  onTrouble: (text: string) => void,
  sysfs = usualSysfs,
): Watchdog {
  let opened: { readonly fd: number; readonly timeoutMs: number } | null = null;
  const open = async (): Promise<{ readonly fd: number; readonly timeoutMs: number }> => {
    // The timeout is read first: once the device is open, the machine is reset unless somebody feeds it.
    const timeoutMs = await timeoutOf(device, sysfs);
    return { fd: openSync(device, constants.O_WRONLY), timeoutMs };
  };
  const write = (text: string): void => {
    try {
      if (opened !== null) writeSync(opened.fd, text);
    } catch (error) {
      onTrouble(`the watchdog ${device} cannot be fed: ${describeError(error)}`);
    }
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
    feed(leaseMs) {
      if (opened !== null && (mode !== 'required' || opened.timeoutMs <= leaseMs)) write(feedByte);
    },
    close() {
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
