import { defaultWalSegmentBytes, type ServerLook } from '../../../domain/server.ts';
import type { SkipWindow } from '../../../domain/wal-skip.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { dataIdOf } from '../../../postgres/files/data-id.ts';
import { watchDrillRecords } from '../../../postgres/files/drill-records.ts';
import { freeBytesAt } from '../../../postgres/files/free-space.ts';
import { checkSkipWindow } from '../../../postgres/promotion/skip-window.ts';
import { paddingCounter } from '../../../postgres/wal/padding.ts';
import { walReach } from '../../../postgres/wal/written-end.ts';
import { bounded } from '../../../process/bounded.ts';
import { watchUnreadable } from './unreadable-watch.ts';

const waitMs = 200;
/** Rounding keeps the looks at an idle server equal. */
const stepBytes = 16 * 2 ** 20;

type DataFacts = Pick<ServerLook, 'dataId' | 'ownWalEnd'>;

/** Returns a function that adds to a look what only the server's files show. */
export function watchWalFiles(
  directory: DataDirectory,
  troubles: () => number,
): (look: ServerLook) => Promise<ServerLook> {
  const paddingUpTo = paddingCounter();
  const freeBytes = watchFreeSpace(directory.wal);
  const dataFacts = watchData(directory);
  const drillRecords = watchDrillRecords(directory);
  const unreadable = watchUnreadable(directory, troubles);
  let known: { readonly timeline: number; readonly window: SkipWindow | null } | null = null;
  return async (queried) => {
    const walFreeBytes = await freeBytes();
    const look = { ...queried, ...(await dataFacts(queried)), ...(walFreeBytes === null ? {} : { walFreeBytes }) };
    const { currentLsn: end, timeline } = look;
    if (!look.slots.some(({ type }) => type === 'logical')) return look;
    if (end === null) {
      const drills = await drillRecords();
      const unreadableFile = await unreadable(look);
      return {
        ...look,
        ...(drills === null ? {} : { drills }),
        ...(unreadableFile === null ? {} : { unreadableFile }),
      };
    }
    const segmentBytes = look.settings.walSegmentBytes ?? defaultWalSegmentBytes;
    const files = { folder: directory.wal, timeline, segmentBytes };
    if (known?.timeline !== timeline) {
      const window = await checkSkipWindow(directory, files, end).catch(() => 'pending' as const);
      known = window === 'pending' ? null : { timeline, window };
    }
    const paddingBytes = await paddingUpTo(files, end);
    return {
      ...look,
      ...(paddingBytes === 0n ? {} : { paddingBytes }),
      ...(known?.window == null ? {} : { skipWindow: known.window }),
    };
  };
}

/** Returns a function that reads which data a server runs on. The files are examined once for each run of the server. */
function watchData(directory: DataDirectory): (look: ServerLook) => Promise<DataFacts> {
  let known: { readonly startedAtWallMs: number; readonly id: Pick<DataFacts, 'dataId'> } | null = null;
  return async ({ startedAtWallMs, replaysOwnWal, settings, timeline }) => {
    if (known?.startedAtWallMs !== startedAtWallMs) known = { startedAtWallMs, id: await dataIdOf(directory.root) };
    const { id } = known;
    const isDelayed = replaysOwnWal === true && settings.delaysReplay === true;
    const ownWalEnd = isDelayed ? await walReach(directory.wal, timeline) : null;
    return ownWalEnd === null ? id : { ...id, ownWalEnd };
  };
}

/** Returns a reader of the free space in a folder; null = unknown. A hung disk occupies only one thread, and fails no look. */
function watchFreeSpace(folder: string): () => Promise<bigint | null> {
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
