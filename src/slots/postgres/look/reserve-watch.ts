import type { ServerLook } from '../../../domain/server.ts';
import { isKeepSizeFixed } from '../../../postgres/sql/wal-reserve.ts';
import type { Ask } from '../actions/required-version.ts';
import { type Latest, occasionally, type Pace } from './occasional.ts';

type ReserveFacts = Pick<ServerLook, 'ignoresWalReserve'>;

const everyMs = 15_000;
const firstAwaitedMs = 1_000;

/** Returns a function that tells whether a reserve for the WAL skip would have no effect. Only a server that limits its slots needs one. */
export function watchReserve(
  ask: Ask,
  pace: Pace,
  signal: AbortSignal,
): (look: ServerLook) => Promise<Latest<ReserveFacts>> {
  const latest = occasionally<ReserveFacts>('WAL reserve', pace, everyMs, firstAwaitedMs);
  return async ({ settings, privileges, configReadAtWallMs }) => {
    if (settings.maxSlotWalKeepBytes === null || !privileges.superuser) return { result: null, unmade: [] };
    return latest(String(configReadAtWallMs), async () =>
      (await ask(isKeepSizeFixed(), signal)) ? { ignoresWalReserve: true } : {},
    );
  };
}
