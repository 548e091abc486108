import type { Led } from '../../../src/domain/disk.ts';
import type { Upstream } from '../../../src/domain/lead.ts';
import type { Lsn } from '../../../src/domain/lsn.ts';
import { beyondAtBranch } from '../../../src/domain/skip-target.ts';
import type { ServerPlan } from '../../../src/domain/managed.ts';
import type { ManagedServer } from '../../../src/postgres/managed-port.ts';
import { ServerError } from '../../../src/postgres/port.ts';
import type { Random } from '../random.ts';
import type { VirtualTime } from '../virtual-time.ts';
import type { Host } from './host.ts';
import type { LeadCluster } from './lead-cluster.ts';
import { forkByNumber } from './lines.ts';
import { remoteLineOf, remoteSlotsOf } from './other-site.ts';
import type { SimProcess } from './sim-process.ts';
import { simWitness } from './sim-witness.ts';

export interface ManagedDeps {
  readonly time: VirtualTime;
  readonly random: Random;
  readonly cluster: LeadCluster;
  readonly host: Host;
  readonly process: SimProcess;
  readonly newSystemIdentifier: () => string;
}

const pollMs = 50;
/** A server that recovers for longer counts as started. */
const startTimeoutMs = 5_000;

/**
 * What one run of an agent can have done to its server. What `pg_ctl` and its kin were asked for goes on when the agent
 * is dead or frozen; what the agent itself does between two of them does not.
 */
export function simManaged({ time, random, cluster, host, process, newSystemIdentifier }: ManagedDeps): ManagedServer {
  const { server } = host;
  const broken = (what: string): ServerError => new ServerError(what, 'other', null);
  /** Resolves when `isOver`, which may throw. */
  const until = (signal: AbortSignal, isOver: () => boolean): Promise<void> =>
    new Promise((resolve, reject) => {
      const look = (): void => {
        if (!process.alive) return;
        try {
          if (signal.aborted) throw broken('given up');
          if (isOver()) process.whenAwake(resolve);
          else time.in(pollMs, look);
        } catch (error) {
          process.whenAwake(() => {
            reject(error instanceof Error ? error : broken('failed'));
          });
        }
      };
      look();
    });
  const passed = async (signal: AbortSignal, ms: number, check: () => void = () => undefined): Promise<void> => {
    const endMs = time.nowMs() + ms;
    await until(signal, () => {
      check();
      return time.nowMs() >= endMs;
    });
  };
  const sourceOf = (source: Upstream): Host => {
    const found = cluster.hosts.get(source.host);
    if (found?.server.state !== 'up' || cluster.areApart(server, found.server))
      throw broken(`could not connect to ${source.host}`);
    return found;
  };
  const configured = (plan: ServerPlan): void => {
    host.plan = plan;
    // Of its own settings it leaves none to ALTER SYSTEM.
    if (plan.synchronousStandbyNames !== null) host.alteredNames = null;
    const { upstream } = plan;
    const above = upstream === null ? undefined : cluster.hosts.get(upstream.host);
    server.upstream = above === undefined || above === host ? null : above.server;
    server.primarySlotName = upstream?.slot ?? '';
    server.upstreamDatabase = 'postgres';
  };
  const written = (term: number, led?: Led): void => {
    host.term = { member: host.name, systemIdentifier: host.systemIdentifier, term, ...(led && { led }) };
    host.termRun = server.state === 'up' ? server.starts : null;
    host.isUnled = false;
  };
  const started = async (isPrimary: boolean, signal: AbortSignal): Promise<void> => {
    if (host.faults.startFails) throw broken('pg_ctl: could not start server');
    if (!host.isDown) throw broken('another server might be running');
    host.start(isPrimary);
    const sinceMs = time.nowMs();
    await until(signal, () => {
      if (host.isDown) throw broken(server.panic ?? 'the server ended while it started');
      return server.state === 'up' || time.nowMs() - sinceMs > startTimeoutMs;
    });
  };
  const stoppedFast = async (signal: AbortSignal): Promise<void> => {
    host.stopFast();
    const { epoch } = host;
    // Its unit may start it again at once: that is another run.
    await until(signal, () => host.isDown || host.epoch !== epoch);
  };

  const opened = async (beyond: Lsn | null, signal: AbortSignal): Promise<Lsn> => {
    await passed(signal, 100 * random.next());
    await process.turn();
    // The server goes on a moment after its machine.
    await until(signal, () => !host.isSuspended);
    if (server.state !== 'up' || server.role !== 'primary') throw broken('it is not a running primary');
    const before = server.branch.end;
    if (beyond !== null) server.passPosition(beyond);
    host.admit();
    return before;
  };

  return {
    witness: simWitness({ time, random, cluster, host, process }),
    inspect: async (signal) => {
      await passed(signal, 20);
      return host.disk();
    },
    recall: async (signal) => {
      await passed(signal, 5);
      const notes = { term: host.term, isUnled: host.isUnled, ledUnder: host.ledUnder, configText: host.savedConfig };
      return server.state === 'up' && host.termRun === server.starts ? { ...notes, isPromoted: true } : notes;
    },
    saveConfig: async (text, signal) => {
      await passed(signal, 5);
      if (server.state !== 'up') throw broken('no server runs there');
      host.savedConfig = text;
    },
    bootstrap: async (plan, mayOpen, signal) => {
      if (host.directory !== 'empty') throw broken('initdb: directory is not empty');
      host.directory = 'bootstrap';
      await passed(signal, 500 + 1_500 * random.next());
      await process.turn();
      host.initdb(newSystemIdentifier());
      host.directory = 'bootstrap';
      host.isPrivate = true;
      configured(plan);
      await started(true, signal);
      await passed(signal, 500, () => {
        if (host.isDown) throw broken('the server ended during the bootstrap');
      });
      await process.turn();
      await mayOpen();
      // A server that opened while it was still suspended would never be seen to become writable.
      if (host.isSuspended) await until(signal, () => !host.isSuspended);
      host.directory = 'cluster';
      host.admit();
    },
    startObstacle: () => Promise.resolve(null),
    copyObstacle: () => Promise.resolve(null),
    archiveWal: () => Promise.resolve(),
    endCopy: () => undefined,
    clone: async (source, _url, signal, _methods, _isAskedFor, config) => {
      if (host.directory !== 'empty') throw broken('pg_basebackup: directory is not empty');
      sourceOf(source);
      host.directory = 'clone';
      await passed(signal, host.faults.cloneMs * (0.2 + 0.8 * random.next()), () => sourceOf(source));
      host.copyOf(sourceOf(source));
      host.savedConfig = config ?? null;
      host.counted('copies of a server');
      await process.turn();
      host.directory = 'cluster';
    },
    bringSlots: () => Promise.resolve({ copied: [], skipped: [], downMs: 0 }),
    restore: () => Promise.reject(broken('it has no backup')),
    removeData: async (signal) => {
      if (host.isPrivate) host.crash('its bootstrap is given up');
      if (!host.isDown) throw broken('a server runs there');
      await passed(signal, 200);
      await process.turn();
      host.removeData();
    },
    start: async (plan, term, signal) => {
      if (host.directory !== 'cluster') throw broken('pg_ctl: no data directory');
      configured(plan);
      if (term !== null) written(term);
      await passed(signal, 30 * random.next());
      await process.turn();
      await started(term !== null, signal);
      return new Map();
    },
    stop: async (mode, signal) => {
      if (mode === 'immediate') {
        if (!host.isDown) host.counted('servers stopped at once by their agent');
        host.crash('stopped at once by its agent');
      } else await stoppedFast(signal);
    },
    promote: async (term, newestTimeline, skip, signal) => {
      if (server.state !== 'up' || server.role !== 'standby') throw broken('pg_ctl: it is not a running standby');
      written(term);
      await passed(signal, 100 * random.next());
      await process.turn();
      if (skip !== null) host.isClosed = true;
      host.promote(newestTimeline);
      await until(signal, () => {
        if (server.state !== 'up') throw broken('the server ended while it was promoted');
        return server.role === 'primary';
      });
      const branch = { timeline: server.branch.parent?.timeline ?? 0, lsn: server.branch.forkLsn };
      if (host.isClosed) await opened(skip === null ? null : beyondAtBranch(skip, branch), signal);
    },
    passPositions: opened,
    checkpoint: (signal) => passed(signal, 300 * random.next()),
    recordTerm: (term, led) => {
      written(term, led);
      return Promise.resolve();
    },
    recordScope: (scope) => {
      host.ledUnder = scope;
      return Promise.resolve();
    },
    follow: async (plan, signal) => {
      await passed(signal, 50);
      await process.turn();
      if (server.state !== 'up' || server.role !== 'standby') throw broken('it is not a running standby');
      configured(plan);
      host.reload();
      cluster.reload(server);
    },
    readRemoteSlots: async ({ source, systemIdentifier, logsSnapshot }, signal) => {
      const from = sourceOf(source);
      await passed(signal, 10, () => sourceOf(source));
      if (from.systemIdentifier !== systemIdentifier) throw broken('it is another database cluster');
      return remoteSlotsOf(from, logsSnapshot);
    },
    readLine: async (source, systemIdentifier, signal) => {
      const from = sourceOf(source);
      await passed(signal, 10, () => sourceOf(source));
      if (from.systemIdentifier !== systemIdentifier) throw broken('it is another database cluster');
      return remoteLineOf(from, server);
    },
    compareWal: async (source, _url, signal) => {
      const from = sourceOf(source);
      await passed(signal, 10);
      if (from.server.role !== 'primary') throw broken('it is no primary');
      return from.server.branch.contains(server.branch, host.checkpointLsn) ? 'held' : 'missing';
    },
    rewind: async (source, _url, signal) => {
      if (!host.isDown || host.directory !== 'cluster')
        throw broken('pg_rewind: target server must be shut down cleanly');
      const from = sourceOf(source);
      if (from.systemIdentifier !== host.systemIdentifier)
        throw broken('source and target clusters are from different systems');
      if (server.branch.at(server.received).timeline === from.server.branch.timeline) {
        // "no rewind required": to pg_rewind the same number is the same line.
        server.role = 'standby';
        host.term = null;
        return;
      }
      host.directory = 'rewind';
      await passed(signal, 300 + 2_000 * random.next(), () => sourceOf(source));
      const fork = forkByNumber(server, from.server);
      const isMixed = host.isMixed || !from.server.branch.contains(server.branch, fork);
      host.copyOf(from);
      host.isMixed ||= isMixed;
      host.counted('rewinds');
      await process.turn();
      host.directory = 'cluster';
    },
    configure: async (plan, signal) => {
      await passed(signal, 50);
      await process.turn();
      configured(plan);
      host.reload();
      if (server.state === 'up' && server.role === 'primary') host.isMarked = plan.primarySinceWallMs !== null;
      return new Map();
    },
    restart: async (plan, signal) => {
      const isPrimary = server.role === 'primary';
      await stoppedFast(signal);
      await process.turn();
      configured(plan);
      await started(isPrimary, signal);
      return new Map();
    },
  };
}
