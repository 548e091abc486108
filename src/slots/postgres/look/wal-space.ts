import { freeBytesAt } from '../../../postgres/files/free-space.ts';
import { bounded } from '../../../process/bounded.ts';

const waitMs = 200;
/** Rounding keeps the looks at an idle server equal. */
const stepBytes = 16 * 2 ** 20;

/** Returns a reader of the free space in a folder; null = unknown. A hung disk occupies only one thread, and fails no look. */
export function watchFreeSpace(folder: string): () => Promise<bigint | null> {
  let pending: Promise<number> | null = null;
  let last: bigint | null = null;
  return async () => {
    pending ??= freeBytesAt(folder);
    const result = await bounded(waitMs, pending);
    if (result.kind === 'pending') return last;
    pending = null;
    // Some file systems report no sizes.
    last = result.kind === 'done' && result.value > 0 ? BigInt(result.value - (result.value % stepBytes)) : null;
    return last;
  };
}
