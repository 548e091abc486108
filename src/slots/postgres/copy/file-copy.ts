import type { Clock } from '../../../base/clock.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { serverError } from '../../../postgres/connection/trouble.ts';
import { serverControl } from '../../../postgres/control/control.ts';
import { lockRestart } from '../../../postgres/control/restart-lock.ts';
import { unitOf, untilUnitHasStarted } from '../../../postgres/control/server-unit.ts';
import { type DataDirectory, postmasterPid } from '../../../postgres/files/data-directory.ts';
import type { PlacedSlot } from '../../../postgres/files/ledger.ts';
import { CopyNotBegunError, type LocalServer, ServerError } from '../../../postgres/port.ts';
import type { LocalServerSettings } from '../../../postgres/settings.ts';
import type { LookRow } from '../../../postgres/sql/look.ts';
import { createLooker } from '../look/looker.ts';
import { type CopyPreparation, prepareCopy } from './copy-preparation.ts';
import { clearStaging, placedSlots, readIntent } from './copy-staging.ts';
import { type CopyPlace, finishInterrupted, releasePins, runCopy } from './copy.ts';
import { requireSpares } from './require-spares.ts';

const pauseMs = 25;
/** `rejoin` holds its lock until the start has returned, and by then the server may already stream. */
const rejoinWithinMs = 10_000;

/** The file copy of one server, with what is remembered between its calls. */
export interface FileCopy extends Pick<LocalServer, 'copySlots' | 'copyWasInterrupted' | 'startAfterCopy'> {
  /** To be called when a look has found the server running: an intent that is still on disk then belongs to a finished copy. */
  sawServerRunning(): Promise<void>;
  /** The slots that an earlier agent's copy put in place, as far as this agent has found them. */
  inherited(): readonly PlacedSlot[];
}

export interface FileCopyAccess extends Pick<CopyPreparation, 'settings' | 'ask'> {
  readonly directory: DataDirectory | null;
  readonly connect: (signal: AbortSignal) => Promise<Connection>;
  /** Records the slots in the ledger, so that a later agent knows them if this one is killed. Never throws. */
  readonly remember: (placed: readonly PlacedSlot[]) => Promise<void>;
}

export function createFileCopy(access: FileCopyAccess): FileCopy {
  const { settings, directory } = access;
  const place = directory === null ? null : copyPlace(settings, directory, access.connect);
  let busy = false;
  /** Whether there may be an intent on disk that no copy of this agent is working on. */
  let mayHaveLeftovers = true;
  let clearing: Promise<void> = Promise.resolve();
  let inherited: readonly PlacedSlot[] = [];

  /** On its own connection, because the regular looks continue at the same time. */
  const look = async (signal: AbortSignal): Promise<LookRow> => {
    const looker = createLooker(access.connect);
    try {
      return await looker.look(signal);
    } finally {
      await looker.close();
    }
  };

  const inherit = async (where: DataDirectory): Promise<void> => {
    const intent = await readIntent(where, settings.member);
    if (intent !== null) {
      inherited = await placedSlots(where, intent);
      await access.remember(inherited);
    }
    await releasePins(where);
    await clearStaging(where);
  };

  const exclusively = async <T>(
    verb: string,
    signal: AbortSignal,
    work: (place: CopyPlace) => Promise<T>,
  ): Promise<T> => {
    if (place === null) {
      throw new ServerError(
        `${verb}: requires the data directory and a way to stop and start the server`,
        'other',
        null,
      );
    }
    if (busy) throw new ServerError(`${verb}: another copy is in progress`, 'other', null);
    busy = true;
    let unlock: (() => void) | null = null;
    try {
      unlock = await excludeRejoin(place, signal).catch((error: unknown) => {
        throw new CopyNotBegunError(serverError(verb, error));
      });
      await clearing;
      const result = await work(place);
      mayHaveLeftovers = false;
      return result;
    } catch (error) {
      mayHaveLeftovers = true;
      throw serverError(verb, error);
    } finally {
      unlock?.();
      busy = false;
    }
  };

  return {
    copySlots: (request, signal, confirmStop) =>
      exclusively('copy slots', signal, async (where) => {
        const unit = await unitOf(where.directory.root);
        if (unit !== null) await untilUnitHasStarted(unit, settings.clock);
        const preparation = { settings, directory: where.directory, look, ask: access.ask };
        const { work, skipped } = await prepareCopy(preparation, request, signal).catch((error: unknown) => {
          throw new CopyNotBegunError(serverError('copy slots', error));
        });
        // Without a slot to put in place, the restart is not worth it.
        if (work.slots.length === 0) return { copied: [], skipped, downMs: 0 };
        const confirm = async (): Promise<void> =>
          confirmStop?.((spares) => requireSpares(settings, request.primaryUrl, spares, signal));
        const result = await runCopy({ ...where, confirmStop: confirm }, work, signal);
        await access.remember(result.copied);
        await clearStaging(where.directory);
        return { ...result, skipped: [...skipped, ...result.skipped] };
      }),
    startAfterCopy: async (signal) => {
      await exclusively('start the server', signal, finishInterrupted);
      // The first look tells which ledger belongs to this server. Then the slots in place are recorded, and the staging folder is deleted.
      mayHaveLeftovers = true;
    },
    copyWasInterrupted: async () => {
      if (busy || directory === null) return false;
      return (await readIntent(directory, settings.member)) !== null;
    },
    sawServerRunning: async () => {
      if (busy || !mayHaveLeftovers || directory === null) return;
      mayHaveLeftovers = false;
      // If the agent cannot write to the directory, it has left nothing there.
      clearing = inherit(directory).catch(() => undefined);
      await clearing;
    },
    inherited: () => inherited,
  };
}

async function excludeRejoin({ directory, member }: CopyPlace, signal: AbortSignal): Promise<() => void> {
  const unlock = await lockRestart(directory, member, rejoinWithinMs, signal);
  if (unlock === null) throw new Error('slotkeeper rejoin is working on this server');
  return unlock;
}

/** Null = the agent has no way to stop and start the server. */
export function copyPlace(
  settings: LocalServerSettings,
  directory: DataDirectory,
  connect: (signal: AbortSignal) => Promise<Connection>,
): CopyPlace | null {
  const { clock, control, timeouts, member } = settings;
  if (control === null) return null;
  return {
    member,
    directory,
    clock,
    isManaged: settings.isManaged === true,
    mappingsWithinMs: 2_000,
    control: serverControl(control, directory, timeouts, clock),
    untilReady: () =>
      untilReady(directory, () => connect(new AbortController().signal), { clock, withinMs: timeouts.startMs }),
  };
}

/**
 * Waits until a server that was started accepts connections. After `withinMs` this stops waiting, but the server may go
 * on, because it may have much to replay. Throws if the server has ended again.
 */
async function untilReady(
  directory: DataDirectory,
  connect: () => Promise<Connection>,
  { clock, withinMs }: { readonly clock: Clock; readonly withinMs: number },
): Promise<void> {
  const deadline = clock.monotonicMs() + withinMs;
  for (;;) {
    try {
      await (await connect()).close();
      return;
    } catch (error) {
      const answered = error instanceof ServerError && error.sqlstate !== null;
      if (!answered && (await postmasterPid(directory)) === null) throw error;
      // A server that refuses us for another reason than its start is running.
      if (error instanceof ServerError && error.trouble === 'refused') return;
      if (clock.monotonicMs() >= deadline) return;
    }
    await new Promise<void>((resolve) => {
      clock.scheduler.schedule(() => resolve(), pauseMs);
    });
  }
}
