import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../../base/clock.ts';
import { clusterStateIn } from '../../../postgres/files/control-data.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { childrenOf, commandLineOf } from '../../../process/process-table.ts';
import { signal } from '../../../process/signals.ts';

/** Whether the shutdown checkpoint has not begun, is being written, or is on disk. */
type ShutdownPhase = 'before' | 'checkpoint' | 'done';

/** What a fast shutdown waits for after its clients are gone. */
export interface Awaited {
  /** The walsenders that must deliver the shutdown checkpoint, by process id; null = unknown, so all of them. */
  readonly senders: ReadonlySet<number> | null;
  /** Whether each of them serves a possible next leader, so that one delivery is enough. */
  readonly isOneEnough: boolean;
  /** How long the other walsenders may take; absent = a second. */
  readonly othersMs?: number;
  /** How long the archiver may delay the end once everything else is done. */
  readonly archiverMs: number;
}

export const everything: Awaited = { senders: null, isOneEnough: false, archiverMs: Infinity };

/** How long the other walsenders may take. Their clients may be slow or gone. */
const otherSendersMs = 1_000;
/** How long the awaited ones may take, not counting the checkpoint. A live standby confirms within milliseconds. */
const awaitedSendersMs = 10_000;

/**
 * Supervises a fast shutdown that begins now. Each call of the result terminates the walsenders whose time is up. It returns
 * true when the shutdown checkpoint is on disk, no walsender is left and the archiver's time is up. An immediate stop then
 * loses nothing and causes no crash recovery. Unarchived WAL stays in `pg_wal`.
 */
export function superviseShutdown(
  directory: DataDirectory,
  postmaster: number,
  { senders, isOneEnough, archiverMs, othersMs = otherSendersMs }: Awaited,
  clock: Clock,
): () => boolean {
  const beganAtMs = clock.monotonicMs();
  const latestPhase = phaseReader(directory);
  let sendersUntilMs = beganAtMs + awaitedSendersMs;
  let archiverUntilMs = Infinity;
  let nextAtMs = beganAtMs + everyMs;
  return () => {
    const nowMs = clock.monotonicMs();
    if (nowMs < nextAtMs) return false;
    nextAtMs = nowMs + everyMs;
    const phase = latestPhase();
    const left = childrenOf({ pid: postmaster }).filter(({ pid }) => /\bwalsender\b/.test(commandLineOf(pid)));
    const hasOneEnded = [...(senders ?? [])].some((awaited) => left.every(({ pid }) => pid !== awaited));
    if (phase === 'checkpoint') sendersUntilMs = nowMs + awaitedSendersMs;
    if (phase === 'done' && isOneEnough && hasOneEnded)
      sendersUntilMs = Math.min(sendersUntilMs, nowMs + otherSendersMs);
    for (const sender of left) {
      const untilMs = senders?.has(sender.pid) === false ? beganAtMs + othersMs : sendersUntilMs;
      // Repeated signals do no harm: a walsender that is already ending ignores them.
      if (nowMs > untilMs) signal(sender, 'SIGTERM');
    }
    if (phase === 'done' && left.length === 0) archiverUntilMs = Math.min(archiverUntilMs, nowMs + archiverMs);
    return nowMs >= archiverUntilMs;
  };
}

/** Each check reads the whole process table. */
const everyMs = 100;

/** Reads in the background, so that a hanging disk cannot block the caller; null = unknown. */
function phaseReader(directory: DataDirectory): () => ShutdownPhase | null {
  let latest: ShutdownPhase | null = null;
  let reading: Promise<void> | null = null;
  return () => {
    reading ??= shutdownPhaseIn(directory).then((phase) => {
      latest = phase;
      reading = null;
    });
    return latest;
  };
}

/** Reads the file directly, because this is polled; null = it cannot be read. */
async function shutdownPhaseIn(directory: DataDirectory): Promise<ShutdownPhase | null> {
  try {
    const control = await readFile(join(directory.root, 'global', 'pg_control'));
    const state = clusterStateIn(control);
    if (state === 'shutting down') return 'checkpoint';
    return state === 'shut down' || state === 'shut down in recovery' ? 'done' : 'before';
  } catch {
    return null;
  }
}
