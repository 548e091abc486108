import { bounded } from '../../process/bounded.ts';

/** What the promise resolves to, or `otherwise` when it has not after `limitMs`, or rejects: a disk may hang. */
export async function within<T>(limitMs: number, promise: Promise<T>, otherwise: T): Promise<T> {
  const result = await bounded(limitMs, promise);
  return result.kind === 'done' ? result.value : otherwise;
}
