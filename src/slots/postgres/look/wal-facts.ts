import { defaultWalSegmentBytes, type ServerLook } from '../../../domain/server.ts';
import type { SkipWindow } from '../../../domain/wal-skip.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { watchDrillRecords } from '../../../postgres/files/drill-records.ts';
import { checkSkipWindow } from '../../../postgres/promotion/skip-window.ts';
import { paddingCounter } from '../../../postgres/wal/padding.ts';
import { watchData } from './data-facts.ts';
import { watchUnreadable } from './unreadable-watch.ts';
import { watchFreeSpace } from './wal-space.ts';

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
