import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { withTimeout } from '../../../base/with-timeout.ts';
import { type CopyResult, type FirstSlots, withClusterSlots } from '../../../domain/local.ts';
import { type Lsn, maxLsn, minLsn } from '../../../domain/lsn.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { backupStart, isUnstartedCopy } from '../../../postgres/files/backup-label.ts';
import { systemIdentifierIn } from '../../../postgres/files/control-data.ts';
import {
  type DataDirectory,
  ownershipOf,
  postmasterPid,
  walFileSuffix,
} from '../../../postgres/files/data-directory.ts';
import { readLedgerFile, withPlacedSlots, writeLedgerFile } from '../../../postgres/files/ledger.ts';
import { ServerError } from '../../../postgres/port.ts';
import { walEnd } from '../../../postgres/sql/read-wal.ts';
import { type FetchedWal, fetchWal, missingWal, mostBytes } from '../../../postgres/wal/copy-wal.ts';
import { walFileSuffixes } from '../../../postgres/wal/own-wal.ts';
import { fetchBacklog } from '../../../slots/postgres/copy/copy-backlog.ts';
import { whyNotThisSlot } from '../../../slots/postgres/copy/copy-check.ts';
import {
  connectToPrimary,
  type FetchedSlot,
  fetchSlots,
  lineOf,
  verifyPrimary,
} from '../../../slots/postgres/copy/copy-source.ts';
import {
  clearStaging,
  placeSlot,
  placeSnapshots,
  placeWal,
  removeSlot,
  stage,
} from '../../../slots/postgres/copy/copy-staging.ts';
import { watchDecodingStarts } from '../../../slots/postgres/look/decoding-starts.ts';
import { walFiles } from '../../../slots/postgres/look/slot-files-on-disk.ts';
import { rebuildMappings } from '../../../slots/postgres/mappings/write-mappings.ts';
import { copyTarget } from '../../../slots/postgres/sql/copy-target.ts';
import { majorOf } from '../conf/own-server.ts';

/** If the primary is silent for this long, the server is started without slots, which is better than no server. */
const silenceMs = 10_000;
/** How long old WAL is fetched. Slots that need more are copied after the start. */
const backlogMs = 60_000;

/**
 * Puts the primary's slots into a copy of its data, or of a standby's, that has never been started. The copy has every
 * catalog row that they need, because the slots have held these rows on the primary until now. Rows that are removed
 * later are noticed as with any other copied slot: by what the member's physical slot holds once it streams (S2.7,
 * S2.8).
 *
 * A slot is left out unless the copy has all WAL between its own start and the slot's restart position. Otherwise a
 * server that is promoted too early would decode from the middle of a record, or from another timeline.
 */
export async function bringSlots(work: ManagedContext, request: FirstSlots, signal: AbortSignal): Promise<CopyResult> {
  const { settings, place } = work;
  const { directory } = place;
  const start = await backupStart(directory);
  if (start === null || !(await isUnstartedCopy(directory)) || (await postmasterPid(directory)) !== null)
    throw new ServerError('copy slots: the data directory is not a new clone', 'other', null);
  const untilMs = settings.clock.monotonicMs() + backlogMs;
  const hasTime = (): boolean => settings.clock.monotonicMs() < untilMs;
  const here = { systemIdentifier: await systemIdentifierIn(directory), major: await majorOf(work) };
  const connection = await connectToPrimary(request.primaryUrl, settings, withTimeout(signal, silenceMs));
  const primary: Connection = {
    ...connection,
    run: (statement, until) => connection.run(statement, withTimeout(until, silenceMs)),
  };
  let found: Found;
  try {
    await verifyPrimary(primary, here, signal);
    found = await find(primary, request, { ...here, directory, from: start.lsn, hasTime }, signal);
  } finally {
    await primary.close();
  }
  signal.throwIfAborted();
  const owner = await ownershipOf(directory);
  try {
    await stage(directory, found.slots, found.wal, owner);
    await placeWal(directory, owner);
    // The standby streams the rest of this file. So it must not be marked as archived yet.
    if (found.unfinished !== null) await rm(join(directory.wal, 'archive_status', `${found.unfinished}.done`));
    const positions = found.slots.map(({ state }) => state.restartLsn);
    const files = await walFiles(directory, found.segmentBytes);
    const format = { major: here.major, segmentBytes: found.segmentBytes };
    const written = await watchDecodingStarts(directory)(positions, files, format);
    // A standby or an old backup as the source of the copy may not have kept them.
    const lackingFor = await rebuildMappings(
      directory,
      { starts: positions, until: start.lsn, segmentBytes: found.segmentBytes },
      signal,
    );
    const slots = found.slots.filter(
      ({ state }) => written.has(state.restartLsn) && lackingFor(state.restartLsn) === null,
    );
    // The ledger is written first: if the agent dies here, no unknown slots may be left.
    await remember(work, here.systemIdentifier, request, slots);
    await placeSnapshots(directory);
    for (const { name } of slots) await placeSlot(directory, name);
    const leftOut = found.slots
      .filter((slot) => !slots.includes(slot))
      .map(({ name, state }) => ({
        name,
        why: lackingFor(state.restartLsn)?.message ?? 'it starts after the end of this clone',
      }));
    return {
      copied: slots.map(({ name, state, snapshotFile }) => ({
        name,
        restartLsn: state.restartLsn,
        snapshot: snapshotFile === null ? 'none' : 'copied',
      })),
      skipped: [...found.skipped, ...leftOut],
      downMs: 0,
    };
  } finally {
    await clearStaging(directory);
  }
}

interface Found {
  readonly slots: readonly FetchedSlot[];
  readonly skipped: CopyResult['skipped'];
  readonly wal: readonly FetchedWal[];
  /** The WAL file that the primary was still writing. */
  readonly unfinished: string | null;
  readonly segmentBytes: number;
}

/** Fetches the wanted slots from the primary, and the WAL that the copy lacks. `from`: where the WAL of the copy begins. */
async function find(
  primary: Connection,
  { slots: wanted }: FirstSlots,
  copy: {
    readonly directory: DataDirectory;
    readonly from: Lsn;
    readonly hasTime: () => boolean;
    readonly systemIdentifier: string;
    readonly major: number;
  },
  signal: AbortSignal,
): Promise<Found> {
  const { databases } = await primary.run(copyTarget(), signal);
  const databaseOids = new Map(databases.map(({ name, oid }) => [name, oid]));
  const fetched = await fetchSlots(primary, wanted, copy.major, signal);
  const { lsn, segmentBytes, pageBytes } = await primary.run(walEnd(), signal);
  if (lsn === null) throw new ServerError('copy slots: the primary has just been demoted', 'other', null);
  const skipped = [...fetched.skipped];
  const present = await readdir(copy.directory.slots);
  const slots = fetched.slots.filter((slot) => {
    const asked = wanted.find(({ name }) => name === slot.name);
    // A primary that crashed during a backup also looks like a copy, and has slots of its own.
    const isHere = present.includes(slot.name) ? 'a slot with this name already exists here' : null;
    const why =
      asked === undefined ? 'it was not requested' : (isHere ?? whyNotThisSlot(slot, asked, { databaseOids }));
    if (why !== null) skipped.push({ name: slot.name, why });
    return why === null;
  });
  const origin = { ...copy, ...(await lineOf(primary, signal)), written: { lsn, pageBytes } };
  const backlog = { ...copy, starts: slots.map(({ state }) => state.restartLsn), end: copy.from, segmentBytes };
  const stopped = await fetchBacklog(primary, backlog, origin, signal);
  const walFilesHere = await walFileSuffixes(copy.directory, segmentBytes);
  /** The WAL files that are missing for a slot: all between the start of the copy and the slot's restart position, in either order. */
  const lackingFor = ({ state: { restartLsn } }: FetchedSlot, files: ReadonlySet<string>): readonly Lsn[] =>
    missingWal(minLsn(restartLsn, copy.from), {
      walSegmentBytes: segmentBytes,
      walFiles: files,
      replayedLsn: maxLsn(restartLsn, copy.from),
    });
  const isNear = (slot: FetchedSlot): boolean => lackingFor(slot, walFilesHere).length * segmentBytes <= mostBytes;
  const lacking = slots.filter((slot) => isNear(slot) && lackingFor(slot, walFilesHere).length > 0);
  const starts = lacking.map(({ state }) => state.restartLsn);
  const { files, why } =
    lacking.length === 0
      ? { files: [], why: null }
      : await fetchWal(
          primary,
          [copy.from, ...starts],
          { walSegmentBytes: segmentBytes, walFiles: walFilesHere, replayedLsn: starts.reduce(maxLsn, copy.from) },
          origin,
          signal,
        );
  const walFilesThen = new Set([...walFilesHere, ...files.map(({ name }) => name.slice(8))]);
  const whole = slots.filter((slot) => lackingFor(slot, walFilesThen).length === 0);
  for (const slot of slots.filter((each) => !whole.includes(each))) {
    const cause = isNear(slot)
      ? (why ?? 'it was removed')
      : (stopped ?? `more than ${mostBytes / 1024 / 1024} MiB would have to be fetched`);
    skipped.push({ name: slot.name, why: `the clone lacks WAL that the slot needs: ${cause}` });
  }
  const unfinished = walFileSuffix(lsn, segmentBytes);
  return {
    slots: whole,
    skipped,
    wal: files,
    unfinished: files.find(({ name }) => name.endsWith(unfinished))?.name ?? null,
    segmentBytes,
  };
}

async function remember(
  { settings: { member }, place: { directory } }: ManagedContext,
  systemIdentifier: string,
  request: FirstSlots,
  slots: readonly FetchedSlot[],
): Promise<void> {
  const placed = slots.map(({ name, state }) => {
    const { made = false, incarnation = null } = request.slots.find((slot) => slot.name === name) ?? {};
    return { name, restartLsn: state.restartLsn, made, incarnation };
  });
  const ledger = await readLedgerFile(directory, { member, systemIdentifier });
  await writeLedgerFile(directory, withPlacedSlots(withClusterSlots(ledger, request), placed));
}

/** Removes the slots after a failed first start, so that they cannot make the next one fail. */
export async function removeBroughtSlots(
  { place: { directory } }: ManagedContext,
  slots: readonly string[],
): Promise<void> {
  if (!(await isUnstartedCopy(directory)) || (await postmasterPid(directory)) !== null) return;
  for (const name of slots) await removeSlot(directory, name);
}
