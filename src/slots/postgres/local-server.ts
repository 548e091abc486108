import { join } from 'node:path';
import { oneAtATime } from '../../base/one-at-a-time.ts';
import type { Ledger, TimelineSwitch } from '../../domain/local.ts';
import { parseLsn } from '../../domain/lsn.ts';
import { defaultWalSegmentBytes } from '../../domain/server.ts';
import { storedFiles } from '../../domain/stored-files.ts';
import { majorOf } from '../../domain/version.ts';
import { connect, type Connection, type ConnectOptions, type KnownServer } from '../../postgres/connection/client.ts';
import { createPool } from '../../postgres/connection/pool.ts';
import { createSharedSession, type SharedSession } from '../../postgres/connection/shared-session.ts';
import type { Statement } from '../../postgres/connection/statement.ts';
import { watchRestartability } from '../../postgres/control/unrestartable.ts';
import { dataDirectory, historyFileName } from '../../postgres/files/data-directory.ts';
import {
  emptyLedger,
  ledgerOf,
  type PlacedSlot,
  readLedgerFile,
  withPlacedSlots,
  writeLedgerFile,
} from '../../postgres/files/ledger.ts';
import { newerFilesOf } from '../../postgres/files/newer-files.ts';
import { boundLog } from '../../postgres/files/server-log.ts';
import { findServer } from '../../postgres/files/server-processes.ts';
import { createMonitor } from '../../postgres/monitor/monitor.ts';
import { type LocalServer, ServerError } from '../../postgres/port.ts';
import { isHeldByBarrier } from '../../postgres/promotion/suspension.ts';
import { defaultConnectionLimit, type LocalServerSettings } from '../../postgres/settings.ts';
import type { LookRow } from '../../postgres/sql/look.ts';
import { readBinaryFile } from '../../postgres/sql/read-binary-file.ts';
import { switchesIn, timelineHistory } from '../../postgres/sql/timeline-history.ts';
import { commitsIn } from '../../postgres/wal/first-commit.ts';
import { standbyTimeline } from '../../postgres/wal/standby-timeline.ts';
import { historyOf } from '../../postgres/wal/timeline-history.ts';
import { passWithReserve, setReserve } from '../../postgres/wal/wal-reserve.ts';
import { createAdvancer } from './actions/advance.ts';
import { nativeActions } from './actions/native-actions.ts';
import { createProber } from './actions/probe.ts';
import { settingActions } from './actions/setting-actions.ts';
import { slotActions } from './actions/slot-actions.ts';
import { templateActions } from './actions/template-actions.ts';
import { createSlotKeeper } from './backup/slot-keeper.ts';
import { createFileCopy } from './copy/file-copy.ts';
import { watchConsumerLogins } from './look/consumer-login-watch.ts';
import { watchLogins } from './look/login-watch.ts';
import { primaryTimeline, restartPositions, type SeenOnDisk, serverLook } from './look/look.ts';
import { createLooker } from './look/looker.ts';
import { withResults } from './look/occasional.ts';
import { watchPlugins } from './look/plugin-watch.ts';
import { watchPromotion } from './look/promotion-watch.ts';
import { watchTypeLibraries } from './look/type-library-watch.ts';
import { watchReserve } from './look/reserve-watch.ts';
import { publicationAccess } from './look/publication-access.ts';
import { watchPublications } from './look/publication-watch.ts';
import { positionsAtShutdown } from './look/saved-positions.ts';
import { unseenFiles, watchFilesOnDisk } from './look/slot-files-on-disk.ts';
import { identifyLooks, watchSlotIdentities } from './look/slot-identity.ts';
import { watchTwoPhase } from './look/two-phase.ts';
import { watchWalFiles } from './look/wal-facts.ts';
import { listenToWrites } from './look/write-watch.ts';
import { createMappingCheck } from './mappings/mapping-check.ts';
import { watchMappingFiles } from './mappings/mapping-files.ts';
import { rebuildMappings } from './mappings/write-mappings.ts';
import { keepOwnerRecorded } from './volumes.ts';

/** An idle connection outlasts the pause between two checks, because a login costs the server more than a check. */
const poolLimits = { maxIdle: 4, idleMs: 40_000 };
/** One connection for looks, and two for promotions, settings and the like, which must never wait for slots. */
const connectionsOutsidePool = 3;
/** For the first result of a check that continues in the background. */
const agentAwaitsMs = 200;

/**
 * The real server beside the agent. Nothing is connected before the first call. Without a data directory there is no
 * file copy, and the ledger is lost when the agent ends. A slot's `identity` and the state of its files are then null.
 */
export function createLocalServer(
  settings: LocalServerSettings,
  session: SharedSession = createSharedSession(),
): LocalServer {
  const { address, replicationAddress = address, timeouts, clock, member } = settings;
  const directory = settings.dataDir === null ? null : dataDirectory(settings.dataDir);
  const open = (
    options: Partial<ConnectOptions>,
    signal: AbortSignal,
    database = address.database,
  ): Promise<Connection> =>
    connect(
      { ...(options.replication === undefined ? address : replicationAddress), database },
      options.replication === undefined
        ? settings.credentials
        : (settings.replicationCredentials ?? settings.credentials),
      { connectTimeoutMs: timeouts.connectMs, statementTimeoutMs: timeouts.lookMs, mayOverrun: true, ...options },
      signal,
    );

  const lostHeard = new Set<() => void>();
  const onLost = (): void => {
    for (const heard of lostHeard) heard();
  };
  const looker = createLooker((signal) => open({ onLost }, signal).then(session.offer));
  const known: KnownServer = {};
  let limitedDatabases: readonly string[] = [];
  const pool = createPool({
    clock,
    ...poolLimits,
    // The connection would count against the limit of the database's own clients.
    mayIdle: (database) => database === address.database || !limitedDatabases.includes(database),
    maxOpen: (settings.connectionLimit ?? defaultConnectionLimit) - connectionsOutsidePool,
    connect: (database, signal) => open({ statementTimeoutMs: timeouts.advanceMs, known }, signal, database),
  });
  const ask = <Result>(statement: Statement<Result>, signal: AbortSignal): Promise<Result> =>
    pool.run(address.database, statement, signal).catch((error: unknown) => {
      const borrowed = session.borrow(error);
      return borrowed.run(statement, signal).finally(() => borrowed.close());
    });
  const replicationConnection = (signal: AbortSignal, database?: string): Promise<Connection> =>
    open({ replication: true }, signal, database);
  const withEitherRole = (signal: AbortSignal): Promise<Connection> =>
    replicationConnection(signal).catch((error: unknown) => {
      if (settings.replicationCredentials === null && replicationAddress.host === address.host) throw error;
      const options = {
        connectTimeoutMs: timeouts.connectMs,
        statementTimeoutMs: timeouts.lookMs,
        replication: true,
        mayOverrun: true,
      };
      return connect(address, settings.credentials, options, signal);
    });
  const isBarred = async (): Promise<boolean> =>
    directory !== null && isHeldByBarrier(directory.root, (await findServer(directory.root)).postmaster);
  const timelineOfStandby = standbyTimeline({ replicationConnection: withEitherRole, ask, isBarred });
  const patient = (database: string, signal: AbortSignal): Promise<Connection> =>
    pool.admit('decoding', () => open({ statementTimeoutMs: timeouts.decodeMs }, signal, database), signal);
  const closing = new AbortController();
  const advancer = createAdvancer({
    pool,
    clock,
    ask,
    closed: closing.signal,
    timeoutMs: timeouts.advanceMs,
    connect: (database, statementTimeoutMs, signal) => open({ statementTimeoutMs }, signal, database),
  });
  const prober = createProber(pool, clock, timeouts.advanceMs);
  const pace = { clock, awaitedMs: settings.slotNotes === null ? timeouts.lookMs : agentAwaitsMs };
  const briefly = (database: string, signal: AbortSignal, options: Partial<ConnectOptions> = {}): Promise<Connection> =>
    pool.admit('short', () => open(options, signal, database), signal);
  const withPreloads = (database: string, signal: AbortSignal): Promise<Connection> =>
    briefly(database, signal, { known, settings: { local_preload_libraries: null } });
  // The verdicts depend on this check, so a look waits for it.
  const pluginPace = { clock, awaitedMs: timeouts.lookMs };
  const pluginFacts = watchPlugins(ask, (signal) => briefly(address.database, signal), pluginPace, closing.signal);
  const typeFacts = watchTypeLibraries({ run: pool.run.bind(pool), connect: briefly }, pace, closing.signal);
  const loginFacts = watchConsumerLogins({ directory, member, ask }, pace, closing.signal);
  const reserveFacts = watchReserve(ask, pace, closing.signal);
  const promotionFacts = watchPromotion(
    directory,
    { ask, run: pool.run.bind(pool), connect: withPreloads },
    pace,
    closing.signal,
  );
  const publications = watchPublications({ clock, ...publicationAccess(patient) });
  const logins = watchLogins(clock, (signal) => patient(address.database, signal));
  const filesOnDisk = directory === null ? null : watchFilesOnDisk(directory);
  let lostConnections = 0;
  lostHeard.add(() => {
    lostConnections += 1;
  });
  const withWalFacts = directory === null ? null : watchWalFiles(directory, () => lostConnections);
  const withTwoPhase = directory === null ? null : watchTwoPhase(directory);
  const withRestartability =
    directory === null || settings.control === null
      ? null
      : watchRestartability(directory.root, settings.control, clock);
  const withIdentities = identifyLooks(directory === null ? null : watchSlotIdentities(directory));

  const { slotNotes: report } = settings;
  const keeper = directory === null || report === null ? null : createSlotKeeper({ directory, clock, ask, report });
  const checkLog =
    directory === null || report === null ? null : boundLog(join(directory.root, storedFiles.log.name), clock);
  const checkOwner =
    directory === null || report === null || settings.isManaged !== true
      ? null
      : keepOwnerRecorded(directory, member, clock);
  // Like the notes, this writes files, which `plan` and `doctor` must not do.
  const mappings =
    directory === null || report === null
      ? null
      : createMappingCheck({
          clock,
          readLedger: (look) => readLedgerFile(directory, { member, systemIdentifier: look.systemIdentifier }),
          changeOfFiles: watchMappingFiles(directory, clock),
          rebuild: (starts, look, signal) => {
            const segmentBytes = look.settings.walSegmentBytes ?? defaultWalSegmentBytes;
            return rebuildMappings(directory, { starts, until: look.replayedLsn ?? 0n, segmentBytes }, signal);
          },
        });

  /** Known after the first look; it tells whose ledger to read. */
  let systemIdentifier: string | null = null;
  let ledgerInMemory: Ledger | null = null;

  /**
   * Ledger writes run one after the other. Two at once would delete each other's temporary file, and one would lose the
   * other's new entries.
   */
  const afterOthers = oneAtATime();

  const remember = async (placed: readonly PlacedSlot[]): Promise<void> => {
    if (directory === null || systemIdentifier === null || placed.length === 0) return;
    try {
      const owner = { member, systemIdentifier };
      await afterOthers(async () => {
        await writeLedgerFile(directory, withPlacedSlots(await readLedgerFile(directory, owner), placed));
      });
    } catch {
      // Ignored here: the next `readLedger` or `writeLedger` reports the same trouble.
    }
  };
  const fileCopy = createFileCopy({ settings, directory, ask, remember, connect: (signal) => open({}, signal) });

  const lookWithFiles = async (signal: AbortSignal): Promise<{ row: LookRow; seen: SeenOnDisk }> => {
    const { row, ...identified } = await withIdentities(() => looker.look(signal));
    known.major = majorOf(row.versionNum);
    const format = { major: majorOf(row.versionNum), segmentBytes: row.walSegmentBytes };
    const replayedLsn = row.inRecovery ? parseLsn(row.replayedLsn ?? '') : null;
    const filesAt = (await filesOnDisk?.(format, restartPositions(row), replayedLsn)) ?? (() => unseenFiles);
    return { row, seen: { filesAt, ...identified } };
  };

  return {
    ...(directory === null
      ? {}
      : { monitor: createMonitor(directory.root, settings), newerFiles: () => newerFilesOf(directory) }),
    look: async (signal, declared, consumerLogins) => {
      checkLog?.();
      const { row, seen } = await lookWithFiles(signal);
      systemIdentifier = row.systemIdentifier;
      // A command cannot tell the remains of a copy from one that the agent is making.
      if (report !== null) await fileCopy.sawServerRunning();
      checkOwner?.();
      keeper?.saw(row);
      advancer.saw(row);
      // A copy is advanced from its own database, and a login costs the server more than an advance.
      pool.keepOpen((settings.connectionLimit ?? row.connectionShare ?? 0) - connectionsOutsidePool);
      limitedDatabases = row.limitedDatabases ?? [];
      // On a primary they would block DROP DATABASE. A standby ends them by itself when it replays that command.
      if (!row.inRecovery) pool.closeIdleOutside(address.database);
      const timeline = primaryTimeline(row);
      const found = timeline === null ? await timelineOfStandby(row, signal) : { timeline };
      const queried = { ...serverLook(row, found.timeline, seen), ...found };
      const withControl = (await withRestartability?.(queried)) ?? queried;
      const withSlots = (await withTwoPhase?.(withControl)) ?? withControl;
      const withWal = (await withWalFacts?.(withSlots)) ?? withSlots;
      const checked = withResults(withWal, [
        await pluginFacts(row),
        { result: null, unmade: prober.unmadeIn(row) },
        await reserveFacts(withWal),
        ...(row.inRecovery ? [await promotionFacts(withWal), await typeFacts(withWal)] : []),
        ...(consumerLogins === undefined ? [] : [await loginFacts(withWal, consumerLogins)]),
      ]);
      const look = declared === undefined ? checked : logins.annotate(publications.annotate(checked, declared));
      return mappings?.annotate(look) ?? look;
    },
    glance: (signal) => looker.glance(signal),
    onLost: (heard) => {
      lostHeard.add(heard);
      return () => void lostHeard.delete(heard);
    },
    listenToWrites: (listener) => (settings.dataDir === null ? null : listenToWrites(settings.dataDir, listener)),
    timelineHistory: async (timeline, signal) => {
      // Timeline 1 has no history file.
      if (timeline === 1) return [];
      const readOn = async (connection: Connection): Promise<readonly TimelineSwitch[]> => {
        try {
          return await connection.run(timelineHistory(timeline), signal);
        } finally {
          await connection.close();
        }
      };
      const readFile = async (): Promise<readonly TimelineSwitch[]> =>
        switchesIn((await ask(readBinaryFile(`pg_wal/${historyFileName(timeline)}`), signal)).toString());
      // No standby starts without this history. A `replication` line in pg_hba.conf admits only the last of these
      // logins, and often only from other hosts.
      return replicationConnection(signal)
        .then(readOn)
        .catch(readFile)
        .catch(() => open({ replication: 'physical' }, signal).then(readOn))
        .catch(async (error: unknown) => {
          // A new leader may need it before it can publish (S9.17).
          const onDisk = directory === null ? [] : await historyOf(directory, timeline).catch(() => []);
          if (onDisk.length === 0) throw error;
          return onDisk;
        });
    },
    passPositions: async (beyond, signal, warn) => {
      // The longer timeout, because switching one segment takes up to a second on a slow disk.
      const connection = await open({ statementTimeoutMs: timeouts.advanceMs }, signal).catch(session.borrow);
      try {
        return await passWithReserve(connection, beyond, clock, signal, warn);
      } finally {
        await connection.close();
      }
    },
    commitsIn: (range) => (directory === null ? Promise.resolve('unknown') : commitsIn(directory, range)),
    reserveWal: async (reserve, signal) => {
      const connection = await open({}, signal).catch(session.borrow);
      try {
        await setReserve(connection, reserve, clock, signal);
      } finally {
        await connection.close();
      }
    },
    ...slotActions({
      pool,
      database: address.database,
      patient: (database, signal) =>
        pool.admit('lasting', () => open({ statementTimeoutMs: 0 }, signal, database), signal),
      connect: briefly,
      advance: advancer.advance,
    }),
    probeSlot: prober.probeSlot,
    ...templateActions(pool, ask, advancer.advance),
    ...nativeActions({
      ask,
      patient,
      replicationConnection: (signal, database) =>
        pool.admit('short', () => replicationConnection(signal, database), signal),
    }),
    ...settingActions(ask, (signal) => open({}, signal)),
    copySlots: (request, signal, confirmStop) => fileCopy.copySlots(request, signal, confirmStop),
    ...(directory === null ? {} : { positionsAtShutdown: (last) => positionsAtShutdown(directory, last) }),
    copyWasInterrupted: () => fileCopy.copyWasInterrupted(),
    startAfterCopy: (signal) => fileCopy.startAfterCopy(signal),
    readLedger: async () => {
      if (systemIdentifier === null)
        throw new ServerError('read the ledger: the server has not been polled yet', 'other', null);
      const owner = { member, systemIdentifier };
      if (directory === null) return ledgerOf(ledgerInMemory ?? emptyLedger(owner), owner);
      await remember(fileCopy.inherited());
      return readLedgerFile(directory, owner);
    },
    writeLedger: async (ledger) => {
      if (directory === null) ledgerInMemory = ledger;
      else await afterOthers(() => writeLedgerFile(directory, ledger));
    },
    close: async () => {
      closing.abort();
      await keeper?.idle();
      await mappings?.close();
      await Promise.all([publications.close(), logins.close()]);
      await Promise.all([looker.close(), pool.close()]);
    },
  };
}
