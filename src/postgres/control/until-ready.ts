import type { Clock } from '../../base/clock.ts';
import type { Connection } from '../connection/client.ts';
import { type DataDirectory, postmasterPid } from '../files/data-directory.ts';
import { ServerError } from '../port.ts';

const pauseMs = 25;

/**
 * Waits until a server that was started accepts connections. After `withinMs` this stops waiting, but the server may go
 * on, because it may have much to replay. Throws if the server has ended again.
 */
export async function untilReady(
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
