import { type Lsn, parseLsn } from '../../../domain/lsn.ts';
import type { Measured } from '../../../domain/progress.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { backupStart, stopInManifest } from '../../../postgres/files/backup-label.ts';
import { postmasterPid, walFileStart } from '../../../postgres/files/data-directory.ts';
import { childrenOf, commandLineOf } from '../../../process/process-table.ts';
import { configuredValues } from '../conf/configured-values.ts';
import { configOptions } from '../conf/server-conf.ts';
import { controlText } from './inspect.ts';

const otherTargets = ['recovery_target_name', 'recovery_target_time', 'recovery_target_xid'];
const targetSettings = ['recovery_target', 'recovery_target_lsn', 'recovery_target_timeline', ...otherTargets];

/** Positions at which a recovery can end; null = not known. */
export interface KnownEnds {
  readonly backup: Lsn | null;
  readonly archive: Lsn | null;
}

/** Where a recovery with these settings ends; null = not known. A time, name or transaction has no position until it is reached. */
export function recoveryEnd(settings: ReadonlyMap<string, string>, { backup, archive }: KnownEnds): Lsn | null {
  const valueOf = (name: string): string => settings.get(name) ?? '';
  if (valueOf('recovery_target_lsn') !== '') return parseLsn(valueOf('recovery_target_lsn')) ?? null;
  if (valueOf('recovery_target') !== '') return backup;
  const isToEnd =
    valueOf('recovery_target_timeline') === 'latest' && otherTargets.every((name) => valueOf(name) === '');
  return isToEnd ? archive : null;
}

/** The WAL that a recovery covers. */
export interface ReplayRange {
  readonly from: Lsn;
  readonly to: Lsn | null;
  readonly segmentBytes: number;
}

/**
 * How far the replay is, by the titles of the server's processes; null = they do not tell. A recovering server may accept no
 * connections, but its startup process names the WAL file that it reads or waits for.
 */
export function replayedIn(titles: readonly string[], { from, to, segmentBytes }: ReplayRange): Measured | null {
  const [file] = titles.flatMap((title) => /: startup\b.* ([0-9A-F]{24})\b/.exec(title)?.[1] ?? []);
  if (file === undefined) return null;
  const bytesUntil = (lsn: Lsn): number => Math.max(0, Number(lsn - from));
  const doneBytes = bytesUntil(walFileStart(file, segmentBytes));
  return { operation: 'replay', doneBytes, totalBytes: to === null ? null : bytesUntil(to) };
}

/**
 * Measures the recovery of a restored backup that begins now. `archiveEnd`: null = not known. Nothing is read before the first
 * measurement, so a short recovery costs nothing. `isTargeted` false = the configured target is ignored.
 */
export function measureReplay(
  work: ManagedContext,
  { archiveEnd, isTargeted }: { readonly archiveEnd: Lsn | null; readonly isTargeted: boolean },
  signal: AbortSignal,
): void {
  const { directory } = work.place;
  const readRange = async (): Promise<ReplayRange | null> => {
    const start = await backupStart(directory);
    const segmentBytes = Number(/^Bytes per WAL segment:\s*(\d+)/m.exec(await controlText(work, signal))?.[1] ?? 0);
    if (start === null || segmentBytes === 0) return null;
    const options = [...configOptions(work), '-c', `data_directory=${directory.root}`];
    const settings = isTargeted
      ? await configuredValues(work, options, targetSettings, signal).catch(() => null)
      : null;
    const ends = { backup: await stopInManifest(directory), archive: archiveEnd };
    return { from: start.lsn, to: settings === null ? null : recoveryEnd(settings, ends), segmentBytes };
  };
  let range: ReplayRange | null = null;
  work.measureBy?.(async () => {
    range ??= await readRange();
    const pid = await postmasterPid(directory);
    if (range === null || pid === null) return null;
    const titles = childrenOf({ pid }).map((child) => commandLineOf(child.pid));
    return replayedIn(titles, range);
  });
}
