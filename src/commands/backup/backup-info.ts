import { systemClock } from '../../agent/ports.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { formatLsn, type Lsn } from '../../domain/lsn.ts';
import { defaultWalSegmentBytes } from '../../domain/server.ts';
import { walFileName } from '../../postgres/files/data-directory.ts';
import { timelineOfFile } from '../../postgres/wal/copy-wal.ts';
import { withCluster } from '../cluster.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import { toJson } from '../terminal/json.ts';
import { type Fitting, left, noteLines, right, tableLines } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { missingInArchive } from './postgres/archive-file.ts';

export interface BackupInfoOptions extends AccessOptions {
  readonly json: boolean;
  /** A WAL file, or a backup's history file, as `pg_archivecleanup` takes it; null = show everything. */
  readonly keepFrom: string | null;
  /** Asks the archive for the oldest file; null = it is not asked. */
  readonly restoreCommand: string | null;
}

/** From where on a slot needs WAL. Null = PostgreSQL has invalidated it, and no backup brings it back. */
export interface SlotNeed {
  readonly slot: string;
  readonly restart_lsn: Lsn | null;
  readonly wal_file: string | null;
  /** Bytes from there to the end of the leader's WAL. */
  readonly wal_bytes: number | null;
}

export interface BackupNeeds {
  readonly slots: readonly SlotNeed[];
  /** That of the slot that is furthest behind; null = no slot needs any. */
  readonly oldest: SlotNeed | null;
  /** Whether the oldest file is written to its end: only then can it be in the archive. */
  readonly oldest_is_complete: boolean;
}

/**
 * `slotkeeper backup-info`: which WAL a backup that begins now needs, so that the slots can be used after a restore.
 * With `keepFrom`, it prints only the name of one file, for programs that remove WAL from an archive. Throws if the
 * leader has not published its slots, because a hook must not take that for "none".
 */
export function backupInfo(options: BackupInfoOptions, terminal: Terminal): Promise<ExitCode> {
  const { keepFrom, restoreCommand, json } = options;
  if (keepFrom !== null && !/^[0-9A-F]{24}(\.[0-9A-F]{8}\.backup|\.partial)?$/.test(keepFrom))
    throw new UsageError(`--keep-from takes the name of a WAL file or a backup history file, not ${keepFrom}`);
  return withCluster(options, terminal, async ({ keys }) => {
    const needs = backupNeeds(keys);
    if (needs === null)
      throw new Error(
        'Consul returned no published slots: no slotkeeper agent has been the leader yet, or the token may not read them',
      );
    if (keepFrom !== null) {
      terminal.out(olderOf(keepFrom, needs));
      return exitCodes.ok;
    }
    const { oldest, oldest_is_complete: isComplete } = needs;
    const missing =
      restoreCommand === null || oldest?.wal_file == null || !isComplete
        ? null
        : await missingInArchive(restoreCommand, oldest.wal_file, systemClock, terminal.stop);
    if (json) terminal.out(toJson({ ...needs, archive_lacks_it: restoreCommand === null ? null : missing }));
    else for (const line of needLines(needs, missing, terminal)) terminal.out(line);
    return missing === null ? exitCodes.ok : exitCodes.failure;
  });
}

/** Null = no leader has published its slots. */
export function backupNeeds({ status, history }: ClusterKeys): BackupNeeds | null {
  const { optime = 0n, extras = null } = status?.value ?? {};
  if (extras === null) return null;
  const { timeline, logical, walSegmentBytes: segmentBytes = defaultWalSegmentBytes } = extras;
  const switches = (history?.value ?? []).filter((end) => end.timeline < timeline);
  const fileStart = (lsn: Lsn): Lsn => lsn - (lsn % BigInt(segmentBytes));
  const slots = [...logical].map(([slot, { restartLsn, invalidation }]): SlotNeed => {
    if (restartLsn === null || invalidation !== null)
      return { slot, restart_lsn: null, wal_file: null, wal_bytes: null };
    const name = walFileName(
      timelineOfFile(fileStart(restartLsn), segmentBytes, { timeline, switches }),
      restartLsn,
      segmentBytes,
    );
    const bytes = optime > restartLsn ? Number(optime - restartLsn) : 0;
    return { slot, restart_lsn: restartLsn, wal_file: name, wal_bytes: bytes };
  });
  const oldest = slots.reduce<SlotNeed | null>(
    (least, slot) =>
      slot.restart_lsn !== null && (least?.restart_lsn == null || slot.restart_lsn < least.restart_lsn) ? slot : least,
    null,
  );
  const isComplete = oldest?.restart_lsn != null && fileStart(oldest.restart_lsn) < fileStart(optime);
  return { slots: slots.sort((a, b) => (a.slot < b.slot ? -1 : 1)), oldest, oldest_is_complete: isComplete };
}

/** By position alone, as `pg_archivecleanup` compares: the first eight digits are the timeline. */
export function olderOf(file: string, { oldest }: BackupNeeds): string {
  const needed = oldest?.wal_file ?? null;
  return needed !== null && needed.slice(8) < file.slice(8, 24) ? needed : file;
}

export function needLines(needs: BackupNeeds, missing: string | null, fitting: Fitting): readonly string[] {
  const { slots, oldest } = needs;
  if (oldest === null)
    return ['No slot needs WAL from before a backup.', ...slots.map(({ slot }) => `${slot} is already lost.`)];
  const columns = [left('Slot'), right('Starts at'), left('In WAL file'), right('Bytes back')];
  const rows = slots.map((need) =>
    need.restart_lsn === null
      ? [need.slot, '', 'none: it is lost', '']
      : [need.slot, formatLsn(need.restart_lsn), need.wal_file ?? '', need.wal_bytes ?? ''],
  );
  const words = `A backup that begins now needs WAL from ${oldest.wal_file ?? ''} on, for ${oldest.slot}.`;
  return [
    ...tableLines({ title: null, columns, rows }, fitting),
    ...noteLines(' ', words, fitting),
    ...(missing === null
      ? []
      : noteLines(
          ' ! ',
          `That file could not be fetched from the archive: ${missing}. After a restore, ${oldest.slot} would be lost.`,
          fitting,
          'red',
        )),
  ];
}
