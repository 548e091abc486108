import { spawn } from 'node:child_process';
import { open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../../base/clock.ts';
import { signalPromotion } from '../../../manage/postgres/promotion/promote-signal.ts';
import { isInRecovery } from '../../../manage/postgres/sql/recovery-state.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { socketFile } from '../../../postgres/connection/local-sockets.ts';
import { complaintIn } from '../../../postgres/control/log-complaint.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { asAccount } from '../../../postgres/control/server-program.ts';
import { variablesOf } from '../../../postgres/control/start-environment.ts';
import { clusterStateIn } from '../../../postgres/files/control-data.ts';
import { type DataDirectory, dataDirectory } from '../../../postgres/files/data-directory.ts';
import { exists } from '../../../postgres/files/exists.ts';
import { lastStartOn } from '../../../postgres/files/last-start.ts';
import { readLockFile } from '../../../postgres/files/lock-file.ts';
import { findServer } from '../../../postgres/files/server-processes.ts';
import type { ServerUser } from '../../../postgres/files/server-user.ts';
import { ServerError } from '../../../postgres/port.ts';
import type { Credentials } from '../../../postgres/settings.ts';
import { bounded } from '../../../process/bounded.ts';
import { decodingSettings } from './digests.ts';
import type { DrilledServer } from './drill-facts.ts';
import { DrillLimit, repairStandby, runAgain, StandbyFailure } from './limit.ts';
import { connectTo } from './request.ts';
import { mayBeTorn } from './standby-copy.ts';
import { throwawayPort } from './throwaway-conf.ts';
import { dataFolder, systemPath, type Workspace } from './workspace.ts';

/** The promoted copy of a standby. */
export interface ThrowawayServer {
  readonly directory: DataDirectory;
  /** As a superuser. Waits while the server recovers from a crash. */
  connect(database: string): Promise<Connection>;
  /** How often one of its processes has crashed, as opposed to being killed. */
  crashes(): Promise<number>;
}

export interface ThrowawayStart {
  readonly workspace: Workspace;
  readonly user: ServerUser;
  /** From `commandOf`. */
  readonly command: readonly string[];
  readonly standby: DrilledServer;
  readonly clock: Clock;
}

const pollMs = 50;
const stopWithinMs = 10_000;
/** SIGILL, SIGABRT, SIGBUS, SIGFPE and SIGSEGV. */
const crash = /was terminated by signal (4|6|7|8|11)\b/g;

/**
 * Runs the server until this shell's input ends. The signal is repeated, because a server that has only just started ignores
 * it. When memory is short, the kernel kills this server before the real one.
 */
const serverScript = `trap : HUP INT QUIT TERM
ulimit -c 0
echo 1000 2> /dev/null > /proc/self/oom_score_adj
exec 4<&0
"$@" 4<&- &
server=$!
{ read -r line <&4; while kill -QUIT $server; do sleep 0.1; done; } 2> /dev/null 3>&- &
until wait $server; status=$?; ! kill -0 $server 2> /dev/null; do :; done
kill -KILL $! 2> /dev/null
exit $status`;

/** A role or a database may have its own value of these. */
const sessionSettings = {
  ...decodingSettings,
  session_preload_libraries: '',
  synchronous_commit: 'local',
  default_tablespace: '',
  temp_tablespaces: '',
  lc_messages: 'C',
  lock_timeout: '10s',
};

/** The program of the server on a data directory, with the variables by which it finds its libraries and locales. */
export async function commandOf(dataDir: string): Promise<readonly string[]> {
  const program = (await lastStartOn(dataDir))?.program ?? '';
  if (!(await exists(program)))
    throw new DrillLimit(
      `the standby's program ${program} does not exist here`,
      "run the drill where PostgreSQL is installed; in a container, in the server's",
    );
  const lock = await readLockFile(dataDir);
  const inherited = lock === null ? null : await variablesOf(lock.pid);
  const variables = Object.entries(inherited ?? process.env).flatMap(([name, value]) =>
    /^(LD_LIBRARY_PATH|LOCPATH|ICU_DATA)$/.test(name) ? [`${name}=${value ?? ''}`] : [],
  );
  return ['env', ...variables, program];
}

/** Starts the copy as a standby, lets it replay all its WAL, promotes it, and stops it after `use`. */
export async function withThrowawayServer<T>(
  { workspace, user, command, standby, clock }: ThrowawayStart,
  use: (server: ThrowawayServer) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const directory = dataDirectory(join(workspace.path, dataFolder));
  const socket = { folder: directory.root, port: throwawayPort };
  const logFile = join(workspace.held, 'log');
  const log = await open(logFile, 'ax', 0o600);
  // On the command line, the empty address marks a private server: see `isPrivate`.
  const server = [...command, '-D', directory.root, '-c', 'listen_addresses='];
  const line = asAccount(user, ['/bin/sh', '-c', serverScript, 'slotkeeper-drill-server', ...server]);
  const [file = '', ...args] = line.command;
  const shell = spawn(file, args, {
    detached: true,
    cwd: '/',
    env: { PATH: systemPath },
    stdio: ['pipe', log.fd, log.fd, workspace.keeper],
    ...line.ids,
  });
  const ended = new Promise((resolve) => shell.once('exit', resolve).once('error', resolve));
  const wait = async (): Promise<void> => {
    if ((await bounded(0, ended)).kind !== 'pending')
      throw exitOf({ status: shell.exitCode, log: await readFile(logFile, 'utf8') }, standby, workspace.path);
    await pause(clock, pollMs, signal);
    signal.throwIfAborted();
  };
  const ssl = { mode: 'disable', rootCert: null, cert: null, key: null } as const;
  const credentials: Credentials = { user: standby.superuser ?? 'postgres', password: null, passfile: null, ssl };
  const connect = async (database: string): Promise<Connection> => {
    const endpoint = { address: { host: directory.root, port: throwawayPort, database }, credentials };
    for (;;) {
      let connection: Connection | undefined;
      try {
        connection = await connectTo(endpoint, database, signal, { statementTimeoutMs: 0, settings: sessionSettings });
        if (!(await connection.run(isInRecovery(), signal))) return connection;
      } catch (error) {
        if (!(error instanceof ServerError) || error.trouble === 'refused') throw error;
      }
      await connection?.close();
      await wait();
    }
  };
  try {
    await log.close();
    // Nothing connects before the promotion, because the files are consistent only at the end of the WAL.
    while (clusterStateIn(await readFile(join(directory.root, 'global', 'pg_control'))) !== 'in production') {
      // The server acts on a request at the end of its WAL, and ignores one that comes too early.
      const postmaster = (await exists(socketFile(socket))) ? (await findServer(directory.root)).postmaster : null;
      if (postmaster !== null) await signalPromotion(directory, postmaster);
      await wait();
    }
    const crashes = async (): Promise<number> => (await readFile(logFile, 'utf8')).match(crash)?.length ?? 0;
    return await use({ directory, connect, crashes });
  } finally {
    shell.stdin?.destroy();
    await bounded(stopWithinMs, ended);
    shell.unref();
  }
}

/** The host lacks a resource for a second server, or somebody has signaled one of its processes. */
const ofTheHost =
  /No space left|quota exceeded|File too large|out of memory|Cannot allocate|Too many open files|temporarily unavailable|by signal (2|3|9|15|24|25)\b|received \w+ shutdown request/;
/** Exit statuses: its shell was killed, or it was stopped, could not be executed, or was killed. */
const ofTheDrill: ReadonlySet<number | null> = new Set([null, 0, 126, 127, 137]);
/** The only detail that is shown, because others may quote data. */
const lowLimit = /DETAIL: {2}(\w+ = \d+ is a lower setting than on the primary.*)\./;

/**
 * The server has the standby's files and limits, so its exit is the standby's failure unless there is evidence that the drill
 * has caused it. `folder`: the drill's.
 */
export function exitOf(
  { status, log }: { readonly status: number | null; readonly log: string },
  standby: DrilledServer,
  folder: string,
): DrillLimit {
  const why = complaintIn(log) ?? log.trim().split('\n').at(-1) ?? '';
  const detail = lowLimit.exec(log)?.[1];
  const message = `the throw-away server exited${why === '' ? '' : ` (${why})`}`;
  if (detail !== undefined)
    return new StandbyFailure(`${message}: ${detail}`, 'raise that setting on this standby, and restart it');
  if (why.includes('resource manager') && standby.settings['shared_preload_libraries'] !== '')
    return new DrillLimit(
      message,
      'none: the drill loads no shared_preload_libraries, so it cannot replay the WAL of that extension',
    );
  if (mayBeTorn(standby) && /WAL redo at|by signal/.test(log))
    return new DrillLimit(`${message}; full_page_writes is off, so the drill's copy may be at fault`, runAgain);
  if (ofTheDrill.has(status) || ofTheHost.test(log) || why.includes(folder))
    return new DrillLimit(message, `check the memory of this host and the --work-dir, and ${runAgain}`);
  return new StandbyFailure(message, repairStandby);
}
