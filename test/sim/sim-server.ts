import { senderCounts } from '../../src/domain/senders.ts';
import type { Ledger, TimelineSwitch } from '../../src/domain/local.ts';
import { type Lsn, maxLsn, minLsn } from '../../src/domain/lsn.ts';
import { majorOf } from '../../src/domain/version.ts';
import { emptyLedger, ledgerOf } from '../../src/postgres/files/ledger.ts';
import { type LocalServer, ServerError } from '../../src/postgres/port.ts';
import { sqlstate } from '../../src/postgres/connection/sqlstate.ts';
import { callOver, jobOver, type LinkContext } from './link.ts';
import { SyncError, syncOnce, syncRequirement } from './native-sync.ts';
import type { PgCluster } from './pg-cluster.ts';
import type { PgServer } from './pg-server.ts';
import type { ServerChanges } from './server-changes.ts';
import { lookAt, positionOf } from './sim-look.ts';
import { copyJob } from './slot-copy.ts';
import {
  advanceJob,
  creationJob,
  refused,
  requireLogical,
  requireNotSynced,
  requireRoom,
  type SlotJob,
  templateCopyJob,
} from './slot-jobs.ts';
import { deliverable } from './standby-gate.ts';
import { isChangeFor } from './wal.ts';
import { hasUndelivered } from './oracle.ts';

/** The port of one run of an agent to its own server. */
export function simServer(
  cluster: PgCluster,
  server: PgServer,
  link: LinkContext,
  changes: ServerChanges,
  requireLogin: () => void = () => undefined,
): LocalServer {
  const requireUp = (): void => {
    if (server.panic !== null || server.state === 'down')
      throw new ServerError('connection refused', 'not_running', null);
    if (server.state === 'starting') {
      throw new ServerError('the database system is starting up', 'starting', sqlstate.cannotConnectNow);
    }
    requireLogin();
  };
  const call = <T>(signal: AbortSignal, effect: () => T): Promise<T> =>
    callOver(link, signal, () => {
      requireUp();
      return effect();
    });
  const requirePrimary = (what: string): void => {
    if (server.role !== 'primary') throw refused(sqlstate.objectNotInPrerequisiteState, what);
  };
  const requireMajor = (major: number, what: string): void => {
    if (majorOf(server.setup.versionNum) < major) throw refused('42601', what);
  };
  const statementTimedOut = (): ServerError =>
    new ServerError('canceling statement due to statement timeout', 'timeout', sqlstate.queryCanceled);
  const jobOnSlot = <T>(signal: AbortSignal, job: SlotJob<T>): Promise<T> => {
    let starts = 0;
    return jobOver(link, signal, {
      ...job,
      timedOut: statementTimedOut,
      begin: () => {
        requireUp();
        starts = server.starts;
        job.begin();
      },
      step: () => {
        if (server.starts !== starts || server.state !== 'up') {
          throw new ServerError('terminating connection', 'stopping', sqlstate.adminShutdown);
        }
        return job.step();
      },
    });
  };

  return {
    look: (signal) => call(signal, () => lookAt(server, cluster.systemIdentifier, link.time.nowMs())),
    glance: (signal) =>
      call(signal, () => {
        requirePrimary('pg_current_wal_lsn() cannot be executed during recovery');
        const readable = [...server.slots.values()].flatMap((slot) =>
          slot.type === 'logical' ? [slot.confirmed] : [],
        );
        const confirmed = readable.reduce((sum, position) => sum + position, 0n);
        return { currentLsn: server.branch.end, readableSlots: readable.length, confirmed, senders: senderCounts([]) };
      }),
    // Its agents look often enough as it is.
    onLost: () => () => undefined,
    listenToWrites: () => null,
    timelineHistory: (_timeline, signal) => call(signal, () => historyOf(server)),
    createLogicalSlot: (wish, signal) => jobOnSlot(signal, creationJob(server, wish, changes)),
    copyFromTemplate: (wish, signal) => jobOnSlot(signal, templateCopyJob(server, wish, changes)),
    logStandbySnapshot: (signal) =>
      call(signal, () => {
        requireMajor(16, 'pg_log_standby_snapshot() does not exist');
        requirePrimary('pg_log_standby_snapshot() cannot be executed during recovery');
        server.logRunning();
      }),
    commitsIn: ({ from, to }, signal) =>
      call(signal, () => {
        if (from < server.oldestWal) return 'unknown';
        return server.branch.read(from, to).some(({ kind }) => kind === 'commit') ? 'some' : 'none';
      }),
    reserveWal: () => Promise.reject(new Error('the simulated server has no wal_keep_size')),
    passPositions: (beyond, signal) =>
      call(signal, () => {
        requirePrimary('pg_switch_wal() cannot be executed during recovery');
        const before = server.branch.end;
        if (beyond !== null) server.passPosition(beyond);
        return before;
      }),
    setFailover: ({ name, failover }, signal) =>
      call(signal, () => {
        requireMajor(17, 'syntax error at or near "ALTER_REPLICATION_SLOT"');
        const slot = requireLogical(server, name);
        requirePrimary('cannot alter the failover mark of a slot on the standby');
        if (slot.active) throw refused(sqlstate.objectInUse, `replication slot "${name}" is active`);
        if (slot.temporary) throw refused('0A000', 'cannot enable failover for a temporary replication slot');
        if (slot.failover === failover) return;
        slot.failover = failover;
        changes.marked(server, slot, failover);
      }),
    moveIdleSlot: ({ name, from }, signal) => call(signal, () => moveIdle(server, name, from, changes)),
    isDrained: ({ name }, signal) =>
      call(signal, () => {
        const slot = server.logical(name);
        if (server.role !== 'primary' || slot === undefined || slot.active || slot.invalidation !== null) return false;
        return !hasUndelivered(server, slot);
      }),
    probeSlot: ({ name }, signal) =>
      call(signal, () => {
        requireLogical(server, name);
        requireRoom(server);
        return { readMs: 0 };
      }),
    syncSlots: (signal) =>
      call(signal, () => {
        requireMajor(17, 'function pg_sync_replication_slots() does not exist');
        if (server.isSyncing) return;
        const obstacle = syncRequirement(server);
        if (obstacle !== null || server.upstream === null) throw refused('22023', obstacle ?? 'it has no upstream');
        try {
          syncOnce(server, server.upstream);
        } catch (error) {
          if (error instanceof SyncError) throw refused(sqlstate.objectNotInPrerequisiteState, error.message);
          throw error;
        } finally {
          server.dropTemporarySlots();
        }
      }),
    trySync: (signal) =>
      call(signal, () => {
        requireMajor(17, 'function pg_sync_replication_slots() does not exist');
        const obstacle = syncRequirement(server);
        if (obstacle !== null) throw refused('22023', obstacle);
      }),
    createPhysicalSlot: ({ name }, signal) =>
      call(signal, () => {
        if (server.slots.has(name)) return;
        requireRoom(server);
        server.addPhysicalSlot(name, 'agent');
        changes.created(server, name);
      }),
    advanceLogicalSlot: async (wish, signal) => {
      const position = await jobOnSlot(signal, advanceJob(server, wish, changes));
      return positionOf(server, wish.name, position);
    },
    advancePhysicalSlot: ({ name, target }, signal) =>
      call(signal, () => {
        const slot = server.slots.get(name);
        if (slot?.type !== 'physical')
          throw refused(sqlstate.undefinedObject, `replication slot "${name}" does not exist`);
        if (slot.active) throw refused(sqlstate.objectInUse, `replication slot "${name}" is active`);
        if (slot.restart === null) throw refused(sqlstate.objectNotInPrerequisiteState, 'it reserves nothing');
        const from = slot.restart;
        const reach = minLsn(target, server.position);
        if (reach > from) {
          slot.restart = reach;
          changes.moved(server, name, from, reach);
        }
        return positionOf(server, name, slot.restart);
      }),
    // No consumer of this world goes to a standby.
    endReader: (_slot, signal) => call(signal, () => undefined),
    dropSlot: ({ name, type, role = server.role, ifInvalidated = false }, signal) =>
      call(signal, () => {
        const slot = server.slots.get(name);
        if (slot === undefined) return true;
        const isKept = ifInvalidated ? slot.invalidation === null : slot.active;
        if (slot.type !== type || isKept || server.role !== role || (slot.type === 'logical' && slot.temporary))
          return false;
        if (slot.type === 'logical') requireNotSynced(server, slot);
        changes.dropped(server, name, type);
        return server.slots.delete(name);
      }),
    setFeedback: (mode, signal) =>
      call(signal, () => {
        server.feedback.altered = mode === 'reset' ? null : mode === 'on';
        cluster.reload(server);
      }),
    alterSettings: (wanted, signal) =>
      call(signal, () => {
        if (wanted.some(({ name }) => name !== 'primary_slot_name')) requireMajor(17, 'unrecognized parameter');
        changes.altered(server, wanted);
        for (const { name, value } of wanted) {
          if (value === null) server.settings.altered.delete(name);
          else server.settings.altered.set(name, value);
          if (name === 'primary_slot_name') server.primarySlotName = value ?? '';
        }
        cluster.reload(server);
      }),
    setUpstreamDatabase: (database, signal) =>
      call(signal, () => {
        server.upstreamDatabase ??= database;
        cluster.reload(server);
      }),
    copySlots: (request, signal) => jobOver(link, signal, copyJob(cluster, server, link, request, changes)),
    copyWasInterrupted: () => Promise.resolve(server.files.copyInterrupted),
    startAfterCopy: async (signal) => {
      await jobOver<undefined>(link, signal, {
        everyMs: 300,
        limitMs: null,
        timedOut: statementTimedOut,
        begin: () => undefined,
        step: () => {
          if (server.state === 'down') server.start(link.time.nowMs());
          server.files.copyInterrupted = false;
          return { value: undefined };
        },
        end: () => undefined,
      });
    },
    readLedger: () => Promise.resolve(ledgerOn(server, cluster.systemIdentifier)),
    writeLedger: (ledger) => {
      if (link.life.alive) server.files.ledger = ledger;
      return Promise.resolve();
    },
    close: () => Promise.resolve(),
  };
}

/** Past what is nothing to the consumer; null = something waits for it, or somebody uses the slot. */
function moveIdle(server: PgServer, name: string, at: Lsn | undefined, changes: ServerChanges): Lsn | null {
  const slot = requireLogical(server, name);
  if (server.role !== 'primary' || slot.active || slot.creating || slot.invalidation !== null) return null;
  const from = slot.confirmed;
  if (at !== undefined && at !== from) return null;
  // PostgreSQL waits for the gate before an advance, too.
  const end = maxLsn(from, deliverable(server, slot));
  const pending = [...server.branch.read(slot.restart, end)].some((record) => isChangeFor(record, slot));
  if (pending) return null;
  server.confirm(slot, end);
  changes.movedIdle(server, slot, from, end);
  return end;
}

function historyOf(server: PgServer): readonly TimelineSwitch[] {
  const switches: TimelineSwitch[] = [];
  for (let branch = server.branch; branch.parent !== null; branch = branch.parent) {
    switches.unshift({ timeline: branch.parent.timeline, lsn: branch.forkLsn, reason: 'no recovery target specified' });
  }
  return switches;
}

function ledgerOn(server: PgServer, systemIdentifier: string): Ledger {
  const owner = { member: server.name, systemIdentifier };
  return server.files.ledger === null ? emptyLedger(owner) : ledgerOf(server.files.ledger, owner);
}
