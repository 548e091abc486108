import { rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { sizeText } from '../../../base/size.ts';
import type { WalRange } from '../../../domain/drill.ts';
import { isPast, type Lsn, maxLsn, minLsn } from '../../../domain/lsn.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { redoPointIn } from '../../../postgres/files/control-data.ts';
import { dataDirectory } from '../../../postgres/files/data-directory.ts';
import { freeBytesAt, sparedBytes } from '../../../postgres/files/free-space.ts';
import type { ServerUser } from '../../../postgres/files/server-user.ts';
import { bytesToCopy, copyEntries, dataEntries, isHollow, logicalEntries } from './data-files.ts';
import { catalogFiles, type DrilledServer } from './drill-facts.ts';
import { type FileCopier, fileCopier } from './file-copier.ts';
import { asking, DrillLimit, otherFolder, runAgain } from './limit.ts';
import { connectTo, type DrillRequest, using } from './request.ts';
import { type HeldSlot, isPromotable, statePath, type Watched, watchSlots } from './slot-watch.ts';
import { throwawayConf } from './throwaway-conf.ts';
import { checkReplay, walCopier } from './wal-files.ts';
import { dataFolder, type Workspace } from './workspace.ts';

/** The standby that is copied. */
export interface Standby {
  readonly server: DrilledServer;
  readonly major: number;
  readonly user: ServerUser;
}

/** Without full-page images, replay cannot repair a page that was written while it was copied. */
export function mayBeTorn({ hasFullPages, settings }: DrilledServer): boolean {
  return !hasFullPages || settings['full_page_writes'] !== 'on';
}

export interface CopyOrder {
  readonly request: DrillRequest;
  readonly standby: Standby;
  readonly workspace: Workspace;
  readonly database: string;
  /** With the position from which the primary can decode each; null = it cannot. */
  readonly slots: readonly { readonly name: string; readonly comparableFrom: Lsn | null }[];
}

export interface CopiedSlot extends HeldSlot {
  /** A WAL file that the slot needs, and that the standby lacks; null = none. */
  readonly missingWal: string | null;
}

export interface StandbyCopy {
  /** Those of the ordered slots that the standby has. */
  readonly slots: ReadonlyMap<string, CopiedSlot>;
  /** The copy replays up to here. */
  readonly end: Lsn;
  readonly timeline: number;
  /** Gives the copy to the server's user. Throws if it must not be started. */
  readonly release: () => Promise<void>;
}

/** The standby changed in a way that spoils the copy. Another attempt is likely to succeed. */
export class SpoiledCopy extends DrillLimit {}

/** With this much WAL to compare, the drill waits no longer. */
const enoughWalBytes = 1024n * 1024n;
const catchUpMs = 10_000;
const watchEveryMs = 100;
const slotAttempts = 20;
/** For the WAL and the temporary files of the throw-away server. */
const workingBytes = 64 * 1024 * 1024;

/**
 * Copies the standby without the contents of its user tables. `pg_control` comes first and the end of the WAL last, so the
 * copy recovers as the standby would after a crash, and replay repairs whatever changed in between. Unlike `pg_backup_start`,
 * that forces no restartpoint on the standby, which could invalidate a real slot.
 */
export async function copyStandby(order: CopyOrder, connection: Connection, signal: AbortSignal): Promise<StandbyCopy> {
  const { request, standby, workspace } = order;
  const { dataDir, clock, onProgress } = request;
  const segmentBytes = Number(standby.server.settings['wal_segment_size']);
  const copier = await fileCopier(dataDir, join(workspace.held, dataFolder), standby.user, signal);
  const wal = walCopier(copier, segmentBytes);
  const names = order.slots.map(({ name }) => name);
  const watch = (before: Watched | null): Promise<Watched> =>
    watchSlots({ standby: connection, copier, major: standby.major, names, clock }, before, signal);

  await copyControlFile(copier);
  const { lsn: redo } = await redoPointIn(dataDirectory(copier.target));
  const entries = await dataEntries(dataDir, standby.major);
  const catalogs = await catalogsOf(order, signal);
  const first = await watch(null);
  const rangesOf = (watched: Watched): readonly WalRange[] => [
    { from: redo, to: watched.end },
    ...watched.slots.flatMap((slot) => walToDecode(slot, watched.end, request.maxWalBytes + segmentBytes)),
  ];
  const totalBytes = bytesToCopy(entries, catalogs) + (await wal.bytesOf(rangesOf(first)));
  await requireSpace(workspace.path, totalBytes + 2 * Number(first.end - redo) + workingBytes);

  let doneBytes = 0;
  const onCopied = (bytes: number): void => {
    doneBytes += bytes;
    onProgress('Copying the catalogs and the WAL', { doneBytes: Math.min(doneBytes, totalBytes), totalBytes });
  };
  onCopied(0);
  // The next restartpoint removes this WAL.
  const inWholeFiles = first.end - (first.end % BigInt(segmentBytes));
  await wal.copy([{ from: redo, to: inWholeFiles }], inWholeFiles, onCopied);
  await copyEntries(copier, entries, catalogs, onCopied);

  const watched = await copySlots(
    request,
    copier,
    await untilEnoughWal(order, await watch(first), watch, signal),
    watch,
  );
  const { end } = watched;
  await wal.copy(rangesOf(watched), end, () => undefined);
  const hasRestartpoint = (await redoPointIn(dataDirectory(dataDir))).lsn !== redo;
  if (hasRestartpoint && (await wal.firstMissing({ from: redo, to: end })) !== null)
    throw new SpoiledCopy('a restartpoint removed WAL while it was being copied', runAgain);
  const slots = new Map<string, CopiedSlot>();
  for (const slot of watched.slots) {
    const missingWal = isPromotable(slot) ? await wal.firstMissing({ from: slot.restartLsn ?? end, to: end }) : null;
    if (missingWal !== null && !(await watch(watched)).slots.includes(slot))
      throw new SpoiledCopy('the standby removed WAL while it was being copied', runAgain);
    slots.set(slot.name, { ...slot, missingWal });
  }
  const catalogsNow = await catalogsOf(order, signal);
  if (entries.some((entry) => isHollow(entry, catalogs) && !isHollow(entry, catalogsNow)))
    throw new SpoiledCopy('a catalog was rewritten while it was being copied', runAgain);

  await copier.write('postgresql.conf', throwawayConf(standby.server, join(workspace.path, dataFolder)));
  // Only the server's user and root can reach the socket.
  await copier.write('pg_hba.conf', 'local all all trust\n');
  await copier.write('pg_ident.conf', '');
  await copier.write('standby.signal', '');
  const release = async (): Promise<void> => {
    await checkReplay(copier.target, segmentBytes, { from: redo, to: end }, databaseOidOf(catalogs), signal);
    await copier.handOver();
  };
  return { slots, end, timeline: await wal.timeline(), release };
}

function walToDecode({ restartLsn, confirmedLsn }: HeldSlot, end: Lsn, mostBytes: number): readonly WalRange[] {
  if (restartLsn === null || confirmedLsn === null) return [];
  return [{ from: restartLsn, to: minLsn(end, confirmedLsn + BigInt(mostBytes)) }];
}

/** A read can overlap a write of the server, and return parts of two versions. */
async function copyControlFile(copier: FileCopier): Promise<void> {
  const path = join('global', 'pg_control');
  for (let before = await copier.read(path); before !== null;) {
    const again = await copier.read(path);
    if (again?.equals(before) === true) {
      await copier.folder('global');
      return copier.write(path, before);
    }
    before = again;
  }
  throw new Error(`${copier.source} has no ${path}`);
}

/** Of the slots' database. The others need no contents at all. */
async function catalogsOf({ request, database }: CopyOrder, signal: AbortSignal): Promise<ReadonlySet<string>> {
  const list = (connection: Connection): Promise<readonly string[]> => connection.run(catalogFiles(), signal);
  return new Set(await asking('the standby', () => using(connectTo(request.standby, database, signal), list)));
}

/** A database's own catalogs are in a folder that is named after its OID. */
function databaseOidOf(catalogs: ReadonlySet<string>): number | null {
  const own = [...catalogs].find((path) => dirname(path) !== 'global');
  return own === undefined ? null : Number(basename(dirname(own)));
}

async function requireSpace(folder: string, neededBytes: number): Promise<void> {
  const freeBytes = await freeBytesAt(folder);
  if (freeBytes >= neededBytes + sparedBytes) return;
  throw new DrillLimit(
    `the drill needs about ${sizeText(neededBytes)} and leaves ${sizeText(sparedBytes)} free, ` +
      `but the file system of ${dirname(folder)} has only ${sizeText(freeBytes)}`,
    otherFolder,
  );
}

/** Waits until each slot has enough WAL to compare, or has been watched for `waitMs`. */
async function untilEnoughWal(
  { request: { clock, waitMs, onProgress }, slots }: CopyOrder,
  first: Watched,
  watch: (before: Watched) => Promise<Watched>,
  signal: AbortSignal,
): Promise<Watched> {
  const deadlineMs = clock.monotonicMs() + 2 * waitMs;
  for (let watched = first; ; watched = await watch(watched)) {
    const nowMs = clock.monotonicMs();
    const { end } = watched;
    const isShort = ({ name, comparableFrom }: CopyOrder['slots'][number]): boolean => {
      const slot = watched.slots.find((each) => each.name === name);
      if (slot?.confirmedLsn == null || comparableFrom === null) return false;
      const bytes = end - maxLsn(comparableFrom, slot.confirmedLsn);
      return end < comparableFrom || (bytes < enoughWalBytes && nowMs - slot.sinceMs < waitMs);
    };
    // Even without a wait for traffic, a standby needs a moment to replay what the primary has confirmed.
    const isBehind = slots.some(({ comparableFrom }) => isPast(comparableFrom, end));
    if (nowMs >= deadlineMs + (isBehind ? catchUpMs : 0) || !slots.some(isShort)) return watched;
    onProgress('Waiting for WAL to compare');
    await pause(clock, watchEveryMs, signal);
  }
}

/** Copies the slots and their snapshots in a state that the standby had at the end of the returned WAL. */
async function copySlots(
  { clock }: DrillRequest,
  copier: FileCopier,
  first: Watched,
  watch: (before: Watched) => Promise<Watched>,
): Promise<Watched> {
  let before = first;
  for (let attempt = 0; attempt < slotAttempts; attempt += 1) {
    await rm(join(copier.target, 'pg_logical'), { recursive: true, force: true });
    await copyEntries(copier, await logicalEntries(copier.source), new Set(), () => undefined);
    const after = await watch(before);
    const slots = after.slots.filter(isPromotable);
    const { slots: held } = before;
    if (slots.every((slot) => held.includes(slot))) {
      for (const { name, file } of slots) {
        await copier.folder(dirname(statePath(name)));
        await copier.write(statePath(name), file ?? '');
      }
      return after;
    }
    before = after;
    await pause(clock, watchEveryMs);
  }
  throw new DrillLimit(
    "the standby's slots and their files did not agree at any moment",
    'run CHECKPOINT on the primary, then on this standby, and drill one slot at a time with --slot',
  );
}
