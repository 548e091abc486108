import type { WalLine } from '../../../domain/lead.ts';
import type { CopyRequest } from '../../../domain/local.ts';
import { type Lsn, snapshotFileName } from '../../../domain/lsn.ts';
import { slotNamePattern } from '../../../domain/slot.ts';
import { parseUrl, serversInLists, type UrlAddress, urlParts } from '../../../domain/url.ts';
import { majorOf } from '../../../domain/version.ts';
import { chooseServer } from '../../../postgres/connection/choose-server.ts';
import { connect, type Connection } from '../../../postgres/connection/client.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { historyFileName } from '../../../postgres/files/data-directory.ts';
import {
  BadSlotFile,
  checkSnapshotFile,
  parseSlotFile,
  type SlotState,
  withoutFailoverMark,
  withoutSyncedMark,
  withSyncedMark,
} from '../../../postgres/files/slot-file.ts';
import { ServerError } from '../../../postgres/port.ts';
import type { Address, LocalServerSettings } from '../../../postgres/settings.ts';
import { controlTimeline } from '../../../postgres/sql/control-timeline.ts';
import { readBinaryFile } from '../../../postgres/sql/read-binary-file.ts';
import { switchesIn } from '../../../postgres/sql/timeline-history.ts';
import { copySource } from '../sql/copy-source.ts';

export type WantedSlot = CopyRequest['slots'][number];

/** A slot in the state that the primary had at one moment, checked. */
export interface FetchedSlot {
  readonly name: string;
  readonly state: SlotState;
  /** As on the primary, except for the marks of PostgreSQL's own synchronisation. */
  readonly stateFile: Buffer;
  /** The serialized snapshot of its restart position; null = the primary has none there. */
  readonly snapshotFile: Buffer | null;
}

export interface SkippedSlot {
  readonly name: string;
  readonly why: string;
}

type Fetched = { readonly slot: FetchedSlot } | { readonly skipped: SkippedSlot };

type PrimaryLogin = Pick<LocalServerSettings, 'credentials' | 'timeouts'>;

/** A connection to the server that slots are copied from. */
export async function connectToPrimary(url: string, login: PrimaryLogin, signal: AbortSignal): Promise<Connection> {
  return connectAt(await primaryAddress(url, login, signal), login, signal);
}

function connectAt(
  address: Address,
  { credentials, timeouts }: PrimaryLogin,
  signal: AbortSignal,
): Promise<Connection> {
  const limits = { connectTimeoutMs: timeouts.connectMs, statementTimeoutMs: timeouts.lookMs };
  return connect(address, credentials, limits, signal);
}

/** The address of that server. */
export async function primaryAddress(url: string, login: PrimaryLogin, signal: AbortSignal): Promise<Address> {
  const address = parseUrl(url);
  if (address === undefined)
    throw new ServerError("copy slots: the primary's connection URL is invalid", 'other', null);
  const open = (server: UrlAddress): Promise<Connection> => connectAt({ ...address, ...server }, login, signal);
  // The source of a standby cluster can be a list of servers.
  const query = new URLSearchParams(urlParts(url)?.query);
  const servers = serversInLists(query.get('host') ?? '', query.get('port') ?? '') ?? [address];
  return { ...address, ...(await chooseServer(servers, open, signal)) };
}

/** Slot files of another major version cannot be read, and those of another database cluster do harm. */
export async function verifyPrimary(
  primary: Connection,
  here: { readonly systemIdentifier: string; readonly major: number },
  signal: AbortSignal,
): Promise<void> {
  const source = await primary.run(copySource(), signal);
  const refuse = (why: string): never => {
    throw new ServerError(`copy slots: ${why}`, 'other', null);
  };
  if (source.inRecovery) refuse('the server listed as the primary is a standby');
  if (source.systemIdentifier !== here.systemIdentifier) refuse('the primary belongs to another cluster');
  const major = majorOf(source.versionNum);
  if (major !== here.major) refuse(`the primary runs PostgreSQL ${major}, but this server runs ${here.major}`);
}

/** The primary's timeline and its history: they determine the names of its WAL files. */
export async function lineOf(primary: Connection, signal: AbortSignal): Promise<WalLine> {
  const timeline = await primary.run(controlTimeline(), signal);
  if (timeline === 1) return { timeline, switches: [] };
  const history = await primary.run(readBinaryFile(`pg_wal/${historyFileName(timeline)}`), signal);
  return { timeline, switches: switchesIn(history.toString()) };
}

/** The requested slots, as the primary has them. */
export async function fetchSlots(
  primary: Connection,
  wanted: readonly WantedSlot[],
  major: number,
  signal: AbortSignal,
): Promise<{ readonly slots: readonly FetchedSlot[]; readonly skipped: readonly SkippedSlot[] }> {
  const slots: FetchedSlot[] = [];
  const skipped: SkippedSlot[] = [];
  for (const each of wanted) {
    const fetched = await fetchSlot(primary, each, major, signal);
    if ('slot' in fetched) slots.push(fetched.slot);
    else skipped.push(fetched.skipped);
  }
  return { slots, skipped };
}

const attempts = 10;

/**
 * Reads a slot's state file and the snapshot of its restart position over SQL. The two must match: if the restart
 * position moved while the snapshot was read, both are read again. What cannot be read is skipped with a reason; throws
 * ServerError when the primary cannot be asked at all.
 */
async function fetchSlot(
  primary: Connection,
  wanted: WantedSlot,
  major: number,
  signal: AbortSignal,
): Promise<Fetched> {
  const skipped = (why: string): Fetched => ({ skipped: { name: wanted.name, why } });
  // The name becomes part of file paths on both servers.
  if (!slotNamePattern.test(wanted.name)) return skipped('the name is not a valid slot name');
  const readState = (): Promise<Buffer> => primary.run(readBinaryFile(`pg_replslot/${wanted.name}/state`), signal);
  try {
    let before = parseSlotFile(await readState(), major);
    for (let attempt = 0; attempt < attempts; attempt += 1) {
      const snapshotFile = await readSnapshot(primary, before.restartLsn, signal);
      const stateFile = await readState();
      const state = parseSlotFile(stateFile, major);
      if (state.restartLsn === before.restartLsn)
        return { slot: { name: wanted.name, state, stateFile: withMarks(wanted, stateFile, major), snapshotFile } };
      before = state;
    }
    return skipped(`its restart position moved during each of ${attempts} attempts to read its files`);
  } catch (error) {
    if (error instanceof BadSlotFile)
      return skipped(`its state file on the primary has an unsupported format: ${error.message}`);
    if (error instanceof ServerError && error.sqlstate === sqlstate.undefinedFile)
      return skipped('the primary has no such slot');
    if (error instanceof ServerError && error.sqlstate === sqlstate.insufficientPrivilege)
      return skipped(error.message);
    throw error;
  }
}

function withMarks({ synced, unmarked }: WantedSlot, stateFile: Buffer, major: number): Buffer {
  if (synced === true) return withSyncedMark(stateFile, major);
  const unsynced = withoutSyncedMark(stateFile, major);
  return unmarked === true ? withoutFailoverMark(unsynced, major) : unsynced;
}

async function readSnapshot(primary: Connection, restartLsn: Lsn, signal: AbortSignal): Promise<Buffer | null> {
  try {
    const bytes = await primary.run(readBinaryFile(`pg_logical/snapshots/${snapshotFileName(restartLsn)}`), signal);
    checkSnapshotFile(bytes);
    return bytes;
  } catch (error) {
    if (error instanceof ServerError && error.sqlstate === sqlstate.undefinedFile) return null;
    throw error;
  }
}
