import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type Lsn, maxLsn, minLsn } from '../../../domain/lsn.ts';
import { majorOf } from '../../../manage/postgres/conf/own-server.ts';
import { settingOf } from '../../../manage/postgres/conf/setting-at-start.ts';
import { allowStart, forbidStart } from '../../../manage/postgres/conf/start-permission.ts';
import { endMeasuring } from '../../../manage/postgres/data/copy-progress.ts';
import { removeFuturePrepared } from '../../../manage/postgres/data/future-prepared.ts';
import { controlData } from '../../../manage/postgres/data/inspect.ts';
import { measureReplay } from '../../../manage/postgres/data/replay-progress.ts';
import { type PrivateServer, withPrivateServer } from '../../../manage/postgres/server/private-server.ts';
import { archiveOf, steady } from '../../../manage/postgres/wal/archive.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { backupStart, stopInManifest } from '../../../postgres/files/backup-label.ts';
import { systemIdentifierIn } from '../../../postgres/files/control-data.ts';
import { type DataDirectory, ownershipOf, postmasterPid } from '../../../postgres/files/data-directory.ts';
import { freeBytesAt } from '../../../postgres/files/free-space.ts';
import { refuseNewerFiles } from '../../../postgres/files/newer-files.ts';
import { hasBeenStandby, isStandbyOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { forgetOriginal } from '../../../postgres/files/restored-files.ts';
import { noteRestore } from '../../../postgres/promotion/skip-window.ts';
import { currentTimeline } from '../../../postgres/sql/skip-segment.ts';
import { passPositions } from '../../../postgres/wal/pass-positions.ts';
import { onwardObstacle } from '../../../postgres/wal/wal-room.ts';
import { slotBackupsSince } from '../../../slots/postgres/backup/note-pace.ts';
import { readSlotBackup, type SavedSlot } from '../../../slots/postgres/backup/slot-backup.ts';
import {
  clearStaging,
  placeSlot,
  placeSnapshots,
  removeSlot,
  stage,
} from '../../../slots/postgres/copy/copy-staging.ts';
import { lastNote } from './last-note.ts';
import { forgetMemberSettings, inheritedSettings } from './member-state.ts';
import { endOfOriginal } from './original-end.ts';
import {
  endRecovery,
  forgetOptions,
  isArchiveWanted,
  isMarkedRecovered,
  isMarkedRestored,
  markRecovered,
  markRestored,
  recover,
  undisturbed,
} from './recover.ts';
import { rememberSlots } from './remember-slots.ts';
import { bridgeHoles, refuseEarlyEnd, searchTimelines } from './restored-timelines.ts';
import { type RestoredWal, restoredWal } from './restored-wal.ts';
import { slotsToPlace } from './slots-to-place.ts';
import { type SlotOutcome, trySlots } from './try-slots.ts';

export interface RestoredSlots {
  /** The end of the restored data. */
  readonly end: Lsn;
  /** The end of WAL when an agent last backed up the slots; null = none has. */
  readonly notedAt: Lsn | null;
  /** False = slots that were made after that may be missing here. */
  readonly isCurrent: boolean;
  readonly slots: readonly SlotOutcome[];
  /**
   * How far consumers of the original may have read. New WAL begins after it, because PostgreSQL skips everything below
   * the position that a consumer reports (FACTS 8).
   */
  readonly consumersAt: Lsn;
  /** Whether the server will archive WAL. With the restored settings, it does so to the same place as the original. */
  readonly archives: boolean;
  /** About holes in the archive, and settings of the operator that depend on the original. */
  readonly warnings?: readonly string[];
}

/**
 * Lets a restored server recover before its first start, and gives it the slots that the original had at that moment.
 * Then moves its WAL past what consumers have read. Nobody else can reach the server meanwhile. In the end it is a
 * primary, and cleanly shut down. `beyond`: how far consumers of the original may have read; null = as far as the
 * archive goes. If this throws, it can be repeated, unless the message says otherwise.
 */
export async function restoreSlots(
  work: ManagedContext,
  beyond: Lsn | null,
  signal: AbortSignal,
): Promise<RestoredSlots> {
  const { directory } = work.place;
  const major = await majorOf(work);
  const isRecovered = await isMarkedRecovered(directory);
  await refuseOthers(directory, major, isRecovered);
  await refuseNewerFiles(directory);
  const walLevel = await settingOf(work, 'wal_level', signal);
  if (walLevel !== 'logical' && major < decodesAtReplicaSince)
    throw new Error(`wal_level is ${walLevel}, but a server with logical slots requires logical`);
  const restoreCommand = await settingOf(work, 'restore_command', signal);
  const archive = archiveOf(work, restoreCommand, signal);
  const start = await backupStart(directory);
  const known = start !== null && (await archive.get(start.file)) !== null ? start.file : null;
  const asksArchive = !isRecovered && restoreCommand !== '' && (await isArchiveWanted(directory));
  if (asksArchive && start !== null && known === null) throw new Error(silentArchive(start.file));
  // For a backup of a standby, the control file tells the end.
  const stopInBackup = async (): Promise<Lsn | null> =>
    (await stopInManifest(directory)) ??
    controlData(work, signal).then(
      ({ minRecoveryEndLsn }) => minRecoveryEndLsn,
      () => {
        signal.throwIfAborted();
        return null;
      },
    );
  const timelines = asksArchive ? await searchTimelines(work, archive, start, signal) : null;
  const original =
    beyond !== null || start === null ? null : await endOfOriginal(archive, start, major, stopInBackup, timelines);
  const consumersAt = beyond ?? original?.written ?? null;
  if (consumersAt === null) throw new Error(unknownEnd);
  const quiet = await undisturbed(work, major, signal);
  await removeFuturePrepared(work, major, signal);
  const holes = timelines === null ? [] : await bridgeHoles(directory, timelines);
  if (!isRecovered) {
    measureReplay(work, { archiveEnd: original?.archived ?? null, isTargeted: asksArchive }, signal);
    await recover(work, restoreCommand, quiet, signal);
    endMeasuring(work);
  }
  const systemIdentifier = await systemIdentifierIn(directory);
  const wal = await restoredWal(directory, steady(archive, known), { systemIdentifier, major }, signal);
  const { end } = wal;
  if (timelines !== null) await refuseEarlyEnd(work, timelines, end, signal);
  const inBackup = await readSlotBackup(directory);
  const isOwn = inBackup?.systemIdentifier === systemIdentifier;
  const last = await lastNote(wal, start?.lsn ?? 0n, isOwn ? inBackup : null, major);
  const isCurrent = last?.isCurrent === true;
  const { usable, missing } = await slotsToPlace(last?.note ?? { slots: [], lost: [] }, wal);
  await refuseTooMany(work, usable, signal);
  await refuseTooFar(work, usable, wal, consumersAt, signal);
  // All slots are in the ledger before one can be dropped. So none disappears silently if this command is killed.
  const remember = (slots: readonly SavedSlot[], lost: readonly SlotOutcome[]): Promise<void> => {
    const starts = slots.map(({ name, state }) => ({ name, restartLsn: state.restartLsn }));
    return rememberSlots(directory, systemIdentifier, { placed: starts, lost, isCurrent });
  };
  await remember(usable, missing);

  const tried: SlotOutcome[] = [];
  const use = async (server: PrivateServer): Promise<void> => {
    const { credentials, clock } = work.settings;
    const slots = usable.map(({ name, state }) => ({ name, position: state.confirmedFlushLsn }));
    tried.push(...(await trySlots({ server, credentials, clock, slots, end, measureBy: work.measureBy }, signal)));
    endMeasuring(work);
    const connection = await server.connect(signal);
    try {
      await passPositions(connection, consumersAt, signal);
      const skip = {
        from: end,
        beyond: consumersAt,
        slots: tried.filter(({ why }) => why === null).map(({ slot }) => slot),
      };
      await noteRestore(directory, await connection.run(currentTimeline(), signal), skip);
    } finally {
      await connection.close();
    }
  };
  // Before version 18 this also limits the replication origins of subscriptions. A server with more of them does not start.
  const configured = Number(await settingOf(work, 'max_replication_slots', signal));
  const places = { max_replication_slots: String(Math.max(configured, usable.length + spareSlots)) };
  // The distribution's unit could start the server, for example after a reboot. Consumers would then skip what is
  // written before the WAL is past their positions.
  await forbidStart(directory, 'restore-slots');
  try {
    await place(directory, usable);
    await withPrivateServer(work, use, signal, { ...quiet, ...places });
  } catch (error) {
    // Nobody else has used the server, so this can be repeated. Slots that were not tested to the end must not be left for consumers.
    for (const { name } of usable) await removeSlot(directory, name);
    await markRecovered(directory);
    await allowStart(directory, 'restore-slots');
    throw error;
  } finally {
    await forgetOptions(directory);
  }
  await allowStart(directory, 'restore-slots');
  const slots = [...missing, ...tried].sort((a, b) => (a.slot < b.slot ? -1 : 1));
  const lost = slots.filter(({ why }) => why !== null);
  const kept = usable.filter(({ name }) => !lost.some(({ slot }) => slot === name));
  await remember(kept, lost);
  await endRecovery(work, signal);
  await forgetOriginal(directory);
  await forgetMemberSettings(directory);
  await markRestored(directory);
  return {
    end,
    notedAt: last?.note.lsn ?? null,
    isCurrent,
    slots,
    consumersAt,
    archives: quiet['archive_mode'] === 'on',
    warnings: [...holes, ...(await inheritedSettings(work, signal))],
  };
}

/** PostgreSQL takes that for the end of the archive, and becomes a primary that lacks all that followed the backup. */
const silentArchive = (file: string): string =>
  `restore_command could not fetch ${file}, the first WAL file of the backup. Check whether it needs environment variables that this shell lacks. ` +
  'If that file is only in pg_wal, copy it to the archive. If pg_wal contains all the WAL, remove recovery.signal';

const unknownEnd =
  'could not determine where the WAL of the original server ends: the archive is unreachable, or lacks the WAL after the backup. ' +
  'New WAL must start past every position that consumers have read. ' +
  'Use --beyond with the result of SELECT pg_current_wal_lsn() on the original or, if that server is lost, with a position past the highest ' +
  'one that a consumer has stored';

/** From then on `wal_level` may be `replica` (FACTS 8). */
const decodesAtReplicaSince = 19;
/** For the copies with which slots are tested. */
const spareSlots = 20;

async function refuseOthers(directory: DataDirectory, major: number, isRecovered: boolean): Promise<void> {
  const { root } = directory;
  const has = async (name: string): Promise<boolean> => (await stat(join(root, name)).catch(() => null)) !== null;
  if (major < slotBackupsSince)
    throw new Error(
      `${root} belongs to PostgreSQL ${major}; restoring slots requires version ${slotBackupsSince} or later`,
    );
  if ((await postmasterPid(directory)) !== null) throw new Error(`a server is running on ${root}; stop it first`);
  if (isRecovered) return;
  const slots = await readdir(directory.slots);
  if (!(await has('backup_label')) && (await isMarkedRestored(directory)))
    throw new Error(
      `slotkeeper restore-slots has already been run on ${root}. Its slots are: ${slots.join(', ') || 'none'}`,
    );
  if (await isStandbyOnDisk(directory, major))
    throw new Error(`${root} belongs to a standby. To restore it as a primary, remove standby.signal there`);
  // An attempt that was given up has read the label, and taken its own signal away.
  const isBegun = (await has('backup_label.old')) && (await hasBeenStandby(root));
  if (!isBegun && !(await has('backup_label')) && !(await has('recovery.signal')))
    throw new Error(
      `${root} is not a restored backup, or has been started since the restore. Restore it again, and run this command before the first start`,
    );
  if (slots.length > 0)
    throw new Error(
      `the backup contains slots (${slots.join(', ')}); they are as old as the backup, and replaying later WAL makes them unusable. ` +
        `If this is a restored backup, empty ${directory.slots}`,
    );
}

/** If `max_replication_slots` is too small for them, the server does not start. */
async function refuseTooMany(
  work: ManagedContext,
  { length }: readonly SavedSlot[],
  signal: AbortSignal,
): Promise<void> {
  const places = await settingOf(work, 'max_replication_slots', signal);
  if (Number(places) < length) throw new Error(`max_replication_slots is ${places}, and there are ${length} slots`);
}

/** Slots keep all skipped WAL until their consumers have connected. */
async function refuseTooFar(
  work: ManagedContext,
  slots: readonly SavedSlot[],
  { end }: RestoredWal,
  consumersAt: Lsn,
  signal: AbortSignal,
): Promise<void> {
  const keepMebibytes = Number(await settingOf(work, 'max_slot_wal_keep_size', signal));
  const held = {
    end,
    oldest: slots.length === 0 ? null : slots.map(({ state }) => state.restartLsn).reduce(minLsn),
    keepBytes: keepMebibytes < 0 ? null : keepMebibytes * 2 ** 20,
  };
  const obstacle = onwardObstacle(held, maxLsn(end, consumersAt), await freeBytesAt(work.place.directory.wal));
  if (obstacle === null) return;
  throw new Error(
    `consumers of the original may be far ahead: ${obstacle}. Alternatively, specify their position with --beyond`,
  );
}

async function place(directory: DataDirectory, slots: readonly SavedSlot[]): Promise<void> {
  if (slots.length === 0) return;
  await stage(directory, slots, [], await ownershipOf(directory));
  await placeSnapshots(directory);
  for (const { name } of slots) await placeSlot(directory, name);
  await clearStaging(directory);
}
