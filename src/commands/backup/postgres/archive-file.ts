import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Clock } from '../../../base/clock.ts';
import { describeError } from '../../../base/errors.ts';
import { withTimeout } from '../../../base/with-timeout.ts';
import { inEnglish, runProgram } from '../../../postgres/control/program.ts';
import { withNames } from '../../../postgres/wal/archive-timeline.ts';

/** An ordinary archive returns a file within seconds. One on tape may take minutes, and then counts as not answering. */
const withinMs = 60_000;

/**
 * Why the archive does not return a WAL file; null = it does. Runs `restore_command` as the current user, and deletes
 * the restored file again.
 */
export async function missingInArchive(
  restoreCommand: string,
  file: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<string | null> {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-'));
  const path = join(folder, file);
  const command = withNames(restoreCommand, file, path);
  const limit = withTimeout(signal, withinMs);
  try {
    const program = { file: '/bin/sh', args: ['-c', command], user: null, environment: inEnglish };
    await runProgram(program, clock, limit);
    const found = await stat(path).catch(() => null);
    return found === null || found.size === 0 ? 'the command succeeded, but produced no file' : null;
  } catch (error) {
    signal.throwIfAborted();
    return limit.aborted ? `no answer within ${withinMs / 1_000} s` : describeError(error);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
