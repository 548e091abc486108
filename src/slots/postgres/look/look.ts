import { namesIn } from '../../../domain/list-setting.ts';
import { type Lsn, parseLsn } from '../../../domain/lsn.ts';
import {
  defaultWalSegmentBytes,
  type OpenTransaction,
  type ReplicationClient,
  type ServerLook,
  type ServerSettings,
} from '../../../domain/server.ts';
import type { LogicalSlot, PhysicalSlot, Slot } from '../../../domain/slot.ts';
import {
  databaseOf,
  hasPassword,
  serversOf,
  upstreamOf,
  settingsOf as wordsOf,
} from '../../../postgres/connection/conninfo.ts';
import type { LookRow, SlotRow } from '../../../postgres/sql/look.ts';
import { parseReserve } from '../../../postgres/sql/wal-reserve.ts';
import type { FilesAt } from './slot-files-on-disk.ts';

/** The state of the slots on disk. */
export interface SeenOnDisk {
  readonly filesAt: FilesAt;
  readonly leftOutFrom?: Lsn;
  /** Slot name → identity; the identity of a missing slot could not be read. */
  readonly identities: ReadonlyMap<string, string>;
}

/**
 * Turns the row of the look's statement into a `ServerLook`. `timeline` and `seen` are not part of that row: a
 * standby's timeline, and what is on disk.
 */
export function serverLook(row: LookRow, timeline: number, seen: SeenOnDisk): ServerLook {
  const flushedLsn = lsn(row.flushedLsn ?? null);
  const redoLsn = lsn(row.redoLsn ?? null);
  return {
    systemIdentifier: row.systemIdentifier,
    versionNum: row.versionNum,
    role: row.inRecovery ? 'standby' : 'primary',
    timeline,
    startedAtWallMs: row.startedAtMs,
    ...(row.configReadAtMs === undefined ? {} : { configReadAtWallMs: row.configReadAtMs }),
    currentLsn: lsn(row.currentLsn),
    ...(flushedLsn === null ? {} : { flushedLsn }),
    receivedLsn: lsn(row.receivedLsn),
    replayedLsn: lsn(row.replayedLsn),
    ...(redoLsn === null ? {} : { redoLsn }),
    replayPaused: row.replayPaused,
    replayedAtWallMs: row.replayedAtMs,
    receiver: row.receiver,
    settings: {
      ...settingsOf(row.settings),
      ...(row.walSegmentBytes === defaultWalSegmentBytes ? {} : { walSegmentBytes: row.walSegmentBytes }),
    },
    privileges: row.privileges,
    slots: row.slots.map((slot) => slotOf(slot, seen)),
    ...(seen.leftOutFrom === undefined ? {} : { leftOutFrom: seen.leftOutFrom }),
    missingPlugins: [],
    replication: row.replication.map(clientOf),
    ...(row.waitingCommits == null ? {} : { waitingCommits: row.waitingCommits }),
    checkpointerListens: row.checkpointerListens,
    ...(row.replaysOwnWal === true ? { replaysOwnWal: true } : {}),
    oldestTransaction: openTransaction(row.oldestTransaction),
    databases: row.databases,
  };
}

/** A primary's timeline: the first eight digits of the name of its current WAL file. Null on a standby. */
export function primaryTimeline(row: LookRow): number | null {
  return row.walFile === null ? null : Number.parseInt(row.walFile.slice(0, 8), 16);
}

export function logicalSlotNames(row: LookRow): readonly string[] {
  return row.slots.filter(({ type }) => type === 'logical').map(({ name }) => name);
}

/** Where decoding from the logical slots starts. */
export function restartPositions(row: LookRow): readonly Lsn[] {
  const distinct = new Set(row.slots.map(({ type, restartLsn }) => (type === 'logical' ? restartLsn : null)));
  return [...distinct].map(lsn).filter((position) => position !== null);
}

function settingsOf(row: LookRow['settings']): ServerSettings {
  const { primaryConninfo: conninfo, failoverSlotsExtension: extension, maxSlotWalKeepBytes: keepBytes } = row;
  const upstream = conninfo === null ? null : upstreamOf(conninfo);
  const others = serversOf(conninfo ?? '').filter(({ host }, at) => at > 0 || host !== upstream?.host);
  const sslMode = wordsOf(conninfo ?? '')?.get('sslmode');
  const walReserve = parseReserve(row.walReserve ?? '');
  // PostgreSQL's word for "unlimited" is -1.
  const limitBytes = keepBytes === null || keepBytes.startsWith('-') ? null : BigInt(keepBytes);
  const walKeepBytes = BigInt(row.walKeepBytes ?? 0);
  return {
    walLevel: row.walLevel,
    effectiveWalLevel: row.effectiveWalLevel,
    maxReplicationSlots: row.maxReplicationSlots,
    maxWalSenders: row.maxWalSenders,
    hotStandbyFeedback: row.hotStandbyFeedback,
    primarySlotName: row.primarySlotName ?? '',
    closedToWriters: row.closedToWriters,
    ...(row.isArchiving === true ? { isArchiving: true } : {}),
    restoresFromArchive: row.restoreCommand,
    upstreamHost: upstream?.host ?? null,
    upstreamPort: upstream?.port ?? null,
    ...(others.length === 0 ? {} : { otherUpstreams: others }),
    upstreamDatabase: conninfo === null ? null : databaseOf(conninfo),
    conninfoHasPassword: conninfo !== null && hasPassword(conninfo),
    ...(sslMode === undefined ? {} : { conninfoSslMode: sslMode }),
    syncReplicationSlots: row.syncReplicationSlots,
    synchronizedStandbySlots: row.synchronizedStandbySlots === null ? null : namesIn(row.synchronizedStandbySlots),
    failoverSlotsExtension:
      extension === null ? null : { ...extension, standbySlotNames: namesIn(extension.standbySlotNames) },
    outputPlugins: row.outputPlugins === null ? null : namesIn(row.outputPlugins),
    maxSlotWalKeepBytes: limitBytes,
    ...(limitBytes !== null && walKeepBytes > limitBytes ? { walKeepBytes } : {}),
    ...(walReserve === undefined ? {} : { walReserve }),
    ...(row.delaysReplay === true ? { delaysReplay: true } : {}),
    ...(row.allowAlterSystem === false ? { forbidsAlterSystem: true } : {}),
    synchronousStandbyNames: row.synchronousStandbyNames,
    synchronousCommit: row.synchronousCommit,
    fsync: row.fsync,
    fullPageWrites: row.fullPageWrites,
    logsHints: row.logsHints,
    ...(row.idleSlotTimeoutSeconds == null || row.idleSlotTimeoutSeconds === 0
      ? {}
      : { idleSlotTimeoutMs: row.idleSlotTimeoutSeconds * 1_000 }),
  };
}

function openTransaction(row: LookRow['oldestTransaction']): OpenTransaction | null {
  if (row === null) return null;
  const { pid, xid, gid, ageMs } = row;
  const database = row.database ?? '';
  if (gid !== null) return { gid, database, ageMs };
  return pid === null ? null : { pid, xid, database, ageMs };
}

function slotOf(row: SlotRow, seen: SeenOnDisk): Slot {
  return row.type === 'logical' ? logicalSlot(row, seen) : physicalSlot(row);
}

function logicalSlot(row: SlotRow, seen: SeenOnDisk): LogicalSlot {
  const restartLsn = lsn(row.restartLsn);
  const twoPhaseAt = lsn(row.twoPhaseAt ?? null);
  const { snapshotOnDisk, startsWithoutSnapshot, walOnDisk } = seen.filesAt(restartLsn);
  const slot: LogicalSlot = {
    type: 'logical',
    name: row.name,
    database: row.database ?? '',
    plugin: row.plugin ?? '',
    confirmedFlushLsn: lsn(row.confirmedFlushLsn),
    restartLsn,
    catalogXmin: xid(row.catalogXmin),
    active: row.active,
    temporary: row.temporary,
    twoPhase: row.twoPhase ?? false,
    walStatus: row.walStatus,
    invalidation: invalidationOf(row),
    failover: row.failover,
    synced: row.synced,
    identity: seen.identities.get(row.name) ?? null,
    snapshotOnDisk,
    startsWithoutSnapshot,
    walOnDisk,
  };
  const phased = twoPhaseAt === null ? slot : { ...slot, twoPhaseAt };
  return row.syncSkipped === null ? phased : { ...phased, syncSkipped: row.syncSkipped };
}

function physicalSlot(row: SlotRow): PhysicalSlot {
  return {
    type: 'physical',
    name: row.name,
    restartLsn: lsn(row.restartLsn),
    xmin: xid(row.xmin),
    catalogXmin: xid(row.catalogXmin),
    active: row.active,
    temporary: row.temporary,
    walStatus: row.walStatus,
    // PostgreSQL shows an invalidated slot as `unreserved` while a standby streams through it.
    ...(row.invalidationReason === null ? {} : { walStatus: 'lost', invalidation: row.invalidationReason }),
  };
}

/** `invalidation_reason` from PostgreSQL 17 on; below, the reason follows from other columns. */
function invalidationOf(row: SlotRow): string | null {
  if (row.invalidationReason !== null) return row.invalidationReason;
  if (row.conflicting === true) return 'conflicting';
  return row.walStatus === 'lost' ? 'wal_removed' : null;
}

function clientOf(row: LookRow['replication'][number]): ReplicationClient {
  const startLsn = lsn(row.startLsn ?? null);
  const { reply } = row;
  const flushLsn = lsn(reply?.flushLsn ?? null);
  return {
    applicationName: row.applicationName ?? '',
    clientAddress: row.clientAddress,
    state: row.state ?? '',
    syncState: row.syncState ?? '',
    sentLsn: lsn(row.sentLsn),
    ...(startLsn === null ? {} : { startLsn }),
    ...(row.isCopying === true ? { isCopying: true } : {}),
    replayLsn: lsn(row.replayLsn),
    ...(reply == null || flushLsn === null ? {} : { flushLsn, unconfirmedBytes: BigInt(reply.unconfirmedBytes) }),
    ...(reply?.atMs == null ? {} : { replyAtWallMs: reply.atMs }),
    slotName: row.slotName,
    sinceWallMs: row.sinceWallMs,
  };
}

function lsn(text: string | null): Lsn | null {
  return text === null ? null : (parseLsn(text) ?? null);
}

function xid(text: string | null): number | null {
  return text === null ? null : Number(text);
}
