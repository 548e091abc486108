import { sizeText } from '../../../base/size.ts';
import { freeBytesAt, sparedBytes } from '../../../postgres/files/free-space.ts';
import { DrillLimit, otherFolder } from './limit.ts';

const checkEveryMs = 100;

/**
 * Aborts `work` when the disk is about to fill. The estimate before the start cannot know how much of the hollow files replay
 * fills, nor what others write meanwhile.
 */
export async function withDiskGuard<T>(
  folder: string,
  work: (signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const full = new AbortController();
  const why = `the drill was stopped because less than ${sizeText(sparedBytes)} was left in ${folder}`;
  const check = (freeBytes: number): void => {
    if (freeBytes < sparedBytes) full.abort(new DrillLimit(why, otherFolder));
  };
  const timer = setInterval(() => void freeBytesAt(folder).then(check, () => undefined), checkEveryMs);
  try {
    return await work(AbortSignal.any([signal, full.signal]));
  } catch (error) {
    full.signal.throwIfAborted();
    throw error;
  } finally {
    clearInterval(timer);
  }
}
