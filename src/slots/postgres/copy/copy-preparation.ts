import { realpath } from 'node:fs/promises';
import type { CopyRequest } from '../../../domain/local.ts';
import { type Lsn, parseLsn } from '../../../domain/lsn.ts';
import { decodingOf } from '../../../domain/server.ts';
import { majorOf } from '../../../domain/version.ts';
import type { Statement } from '../../../postgres/connection/statement.ts';
import { whyUnrestartable } from '../../../postgres/control/unrestartable.ts';
import { type DataDirectory, walFileSuffix } from '../../../postgres/files/data-directory.ts';
import { serverUserOf } from '../../../postgres/files/server-user.ts';
import { ServerError } from '../../../postgres/port.ts';
import type { LocalServerSettings } from '../../../postgres/settings.ts';
import type { LookRow } from '../../../postgres/sql/look.ts';
import { recoveryTarget } from '../../../postgres/sql/recovery-target.ts';
import { foreignTimeline } from '../../../postgres/wal/archive-timeline.ts';
import { type FetchedWal, fetchWal, hasWal, missingWal } from '../../../postgres/wal/copy-wal.ts';
import { walFileSuffixes } from '../../../postgres/wal/own-wal.ts';
import { walSource, withPeriodicCheck } from '../../../postgres/wal/wal-source.ts';
import { readMappings } from '../mappings/read-mappings.ts';
import { copyTarget } from '../sql/copy-target.ts';
import { fetchBacklog } from './copy-backlog.ts';
import { checkSlots, type CopyTarget } from './copy-check.ts';
import {
  connectToPrimary,
  type FetchedSlot,
  fetchSlots,
  lineOf,
  type SkippedSlot,
  verifyPrimary,
} from './copy-source.ts';
import type { CopyWork } from './copy.ts';
import { checkUnattendedRestart } from './unattended-restart.ts';

/** How long one attempt fetches old WAL. A promotion of this standby has to wait for it. */
const backlogMs = 10_000;

export interface CopyPreparation {
  readonly settings: LocalServerSettings;
  readonly directory: DataDirectory;
  readonly look: (signal: AbortSignal) => Promise<LookRow>;
  readonly ask: <Result>(statement: Statement<Result>, signal: AbortSignal) => Promise<Result>;
}

/**
 * Everything about a copy that can be done while the server runs: reads the primary's slots, and decides which of them
 * this server can take. Changes nothing anywhere. Throws ServerError.
 */
export async function prepareCopy(
  preparation: CopyPreparation,
  request: CopyRequest,
  signal: AbortSignal,
): Promise<{ readonly work: CopyWork; readonly skipped: readonly SkippedSlot[] }> {
  const here = await preparation.look(signal);
  if (!here.inRecovery) throw new ServerError('copy slots: this server is a primary', 'other', null);
  await refuseImpossibleRestart(preparation);
  await refuseForeignTimeline(preparation, signal);
  const target = await targetOf(preparation, here, signal);
  const fetched = await fetchAll(preparation, request, here, target, signal);
  const checked = checkSlots(fetched.slots, request.slots, request.replace, fetched.target);
  const wal = await walSource(preparation.directory, target.walSegmentBytes, fetched.wal);
  const { parts: mappings, lackingFor } = await readMappings(
    withPeriodicCheck(wal, preparation.settings.clock, () => requirePrimary(preparation, request, here, signal)),
    checked.accepted.map(({ state }) => state.restartLsn),
    target.replayedLsn ?? 0n,
    signal,
  );
  const slots = checked.accepted.filter(({ state }) => lackingFor(state.restartLsn) === null);
  const unreadable = checked.accepted.flatMap(({ name, state }) => {
    const lacking = lackingFor(state.restartLsn);
    return lacking === null ? [] : [{ name, why: lacking.message }];
  });
  const wanted = new Set(request.slots.map(({ name }) => name));
  const remove = request.replace.filter((name) => !wanted.has(name) && isIdle(target, name));
  // Last, because fetching takes time, in which the server may have been promoted or reconfigured.
  const pinned =
    slots.length === 0
      ? new Map<string, string>()
      : await checkUnattendedRestart(
          preparation.directory,
          majorOf(here.versionNum),
          preparation.settings.isBesidePatroni === true,
          (statement) => preparation.ask(statement, signal),
        );
  return {
    work: { slots, remove, mappings, wal: slots.length === 0 ? [] : fetched.wal, target, pinned },
    skipped: [...fetched.skipped, ...checked.skipped, ...unreadable],
  };
}

/** A promotion of this standby waits for the copy, so the copy must end when the primary is gone. */
async function requirePrimary(
  { settings }: CopyPreparation,
  request: CopyRequest,
  here: LookRow,
  signal: AbortSignal,
): Promise<void> {
  const primary = await connectToPrimary(request.primaryUrl, settings, signal);
  try {
    await verifyPrimary(primary, { systemIdentifier: here.systemIdentifier, major: majorOf(here.versionNum) }, signal);
  } finally {
    await primary.close();
  }
}

async function refuseImpossibleRestart({ settings: { control }, directory }: CopyPreparation): Promise<void> {
  const why = control === null ? null : await whyUnrestartable(directory.root, control, 'answering');
  if (why !== null) throw new ServerError(`copy slots: the server was not stopped, because ${why}`, 'other', null);
}

/** A working server is not stopped if it would not start again. */
async function refuseForeignTimeline(
  { settings, directory, ask }: CopyPreparation,
  signal: AbortSignal,
): Promise<void> {
  const place = { root: directory.root, user: await serverUserOf(directory.root, null), clock: settings.clock };
  const foreign = await foreignTimeline(await ask(recoveryTarget(), signal), place, signal);
  if (foreign !== null)
    throw new ServerError(`copy slots: the server was not stopped, because ${foreign}`, 'other', null);
}

function isIdle(target: CopyTarget, name: string): boolean {
  const slot = target.slots.get(name);
  return slot?.type === 'logical' && !slot.active;
}

/** The requested slots that the primary has, and the state of this server including the fetched WAL. */
interface Fetched {
  readonly slots: readonly FetchedSlot[];
  readonly skipped: readonly SkippedSlot[];
  readonly wal: readonly FetchedWal[];
  readonly target: CopyTarget;
}

async function fetchAll(
  { settings, directory }: CopyPreparation,
  request: CopyRequest,
  here: LookRow,
  target: CopyTarget,
  signal: AbortSignal,
): Promise<Fetched> {
  const primary = await connectToPrimary(request.primaryUrl, settings, signal);
  try {
    const major = majorOf(here.versionNum);
    await verifyPrimary(primary, { systemIdentifier: here.systemIdentifier, major }, signal);
    const { slots, skipped } = await fetchSlots(primary, request.slots, major, signal);
    const lacking = lackingWal(slots, request, target);
    if (lacking.length === 0) return { slots, skipped, wal: [], target };
    const origin = { systemIdentifier: here.systemIdentifier, major, ...(await lineOf(primary, signal)) };
    const untilMs = settings.clock.monotonicMs() + backlogMs;
    const hasTime = (): boolean => settings.clock.monotonicMs() < untilMs;
    const backlog = {
      directory,
      starts: lacking,
      end: target.replayedLsn ?? 0n,
      segmentBytes: target.walSegmentBytes,
      hasTime,
    };
    const unfinished = await fetchBacklog(primary, backlog, origin, signal);
    const onDisk = await walFileSuffixes(directory, target.walSegmentBytes);
    const { files, why } = await fetchWal(primary, lacking, { ...target, walFiles: onDisk }, origin, signal);
    const walFiles = new Set([...onDisk, ...files.map(({ name }) => name.slice(8))]);
    return { slots, skipped, wal: files, target: { ...target, walFiles, walTrouble: unfinished ?? why } };
  } finally {
    await primary.close();
  }
}

/** The restart positions of the slots that this server could take if it had their WAL. */
function lackingWal(slots: readonly FetchedSlot[], request: CopyRequest, target: CopyTarget): readonly Lsn[] {
  const missing = slots.flatMap(({ state }) =>
    // An invalidated slot has no restart position.
    state.restartLsn === 0n ? [] : missingWal(state.restartLsn, target),
  );
  const withAll = {
    ...target,
    walFiles: new Set([...target.walFiles, ...missing.map((start) => walFileSuffix(start, target.walSegmentBytes))]),
  };
  return checkSlots(slots, request.slots, request.replace, withAll)
    .accepted.map(({ state }) => state.restartLsn)
    .filter((start) => !hasWal(start, target));
}

async function targetOf({ directory, ask }: CopyPreparation, here: LookRow, signal: AbortSignal): Promise<CopyTarget> {
  const target = await ask(copyTarget(), signal);
  if (target.dataDirectory !== null && (await realpath(directory.root)) !== (await realpath(target.dataDirectory))) {
    const what = `the server's data directory is ${target.dataDirectory}, but postgresql.data_dir is ${directory.root}`;
    throw new ServerError(`copy slots: ${what}`, 'other', null);
  }
  return {
    // PostgreSQL 19 starts with a logical slot when `wal_level` is `replica`, too.
    walLevel: decodingOf(here) === 'off' ? here.settings.walLevel : 'logical',
    hotStandby: target.hotStandby,
    maxReplicationSlots: here.settings.maxReplicationSlots,
    replayedLsn: here.replayedLsn === null ? null : (parseLsn(here.replayedLsn) ?? null),
    walSegmentBytes: here.walSegmentBytes,
    walFiles: await walFileSuffixes(directory, here.walSegmentBytes),
    walTrouble: null,
    databaseOids: new Map(target.databases.map(({ name, oid }) => [name, oid])),
    slots: new Map(
      here.slots.filter(({ temporary }) => !temporary).map(({ name, type, active }) => [name, { type, active }]),
    ),
  };
}
