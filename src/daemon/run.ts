import { userInfo } from 'node:os';
import process from 'node:process';
import {
  concatMap,
  distinctUntilChanged,
  EMPTY,
  finalize,
  lastValueFrom,
  map,
  merge,
  Observable,
  of,
  ReplaySubject,
  share,
  Subject,
  tap,
} from 'rxjs';
import { keepRecords } from '../agent/act/records.ts';
import { refuseTakenName } from '../agent/act/taken-name.ts';
import type { Reloaded } from '../agent/agent-ports.ts';
import { agent, type LearntTurn } from '../agent/agent.ts';
import {
  agentSettings,
  callbackUser,
  dismissPredecessor,
  expectOwnServer,
  holdManagedData,
  openLifeline,
  openPorts,
  setStartAtBoot,
  whyNoRestarts,
} from '../agent/ports.ts';
import { equal } from '../base/equal.ts';
import { describeError } from '../base/errors.ts';
import { withTimeout } from '../base/with-timeout.ts';
import type { AgentConfig } from '../config/agent.ts';
import { waitAtMost } from '../credentials/coalesced.ts';
import { rotating } from '../credentials/rotating.ts';
import { watchCredentials } from '../credentials/watch.ts';
import { hasPatroni } from '../domain/cluster.ts';
import type { LeadConfig } from '../domain/config.ts';
import type { Leaving } from '../domain/lead.ts';
import type { AgentRequest } from '../domain/request.ts';
import { noCallbacks } from '../domain/server-commands.ts';
import { dueCallbacks, runCallbacks } from '../manage/act/callbacks.ts';
import { callbacksOf } from '../manage/view/commands.ts';
import { isLeftUnfenced } from '../manage/view/unfenced.ts';
import { memberAddresses } from '../names/member-addresses.ts';
import { tellTurns } from '../report/changes/telling.ts';
import type { AgentEvent } from '../report/event/event.ts';
import { restTls, serverOptions } from '../report/http/tls.ts';
import { logEvent, logEvents, logSettings, openLog } from '../report/log/log.ts';
import { metricsPage, outcomeTally } from '../report/metrics/metrics.ts';
import { accessOf } from '../report/rest/access.ts';
import { watchRestFailures } from '../report/rest/failing.ts';
import type { StartFront } from '../report/rest/front-port.ts';
import type { RequestPolicy } from '../report/rest/handler.ts';
import { openRest } from '../report/rest/rest.ts';
import { serviceManager } from '../report/service/service-manager.ts';
import { statusOf } from '../report/service/service-status.ts';
import { withoutRestarts } from '../slots/plan/restart-problems.ts';
import { partsOf } from '../turn/observation.ts';
import { configOf } from '../turn/select.ts';
import { agentCredentials } from './credentials.ts';
import { type AgentFile, readAgain } from './reload.ts';

export interface RunOptions {
  readonly agentVersion: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly file: AgentFile;
  /** Registers the handler for SIGHUP, which reloads the agent's file. */
  readonly onHangup: (reload: () => void) => void;
  /** Aborted when the agent must stop. The abort reason is a `Leaving`; without one, `in_order` counts. */
  readonly stop: AbortSignal;
  /** Whether the running agent of this member is asked to exit, once this one is ready to take over. */
  readonly replaces?: boolean;
  /** Why the agent runs in its mode, for the log. */
  readonly modeNote?: string;
  /** Aborted when the agent must start again in another mode, or on another port. */
  readonly outdated?: AbortSignal;
  /** Receives the number of slots after each turn. */
  readonly onSlots?: (count: number) => void;
  /** Starts the part that serves REST clients; by default a thread of the built program. */
  readonly startFront?: StartFront;
}

/** How many early events are kept for subscribers that come later. There are few, such as the start of the REST interface. */
const eventsKept = 16;
const reloadWaitMs = 500;

/** Less than `slotkeeper reinit` waits for its answer. */
const copyCheckMs = 20_000;

/**
 * The daemon: the loop of `agent.ts` and everything that reports about it. Resolves when it was told to stop and has left in
 * order. It also stops when a Patroni runs under its scope, because two programs must not hold the same keys. Rejects when it
 * can't start (TakenNameError, SharedDataError, ListenError, an unreadable TLS file for Consul) or on a bug.
 */
export async function runAgent(
  config: AgentConfig,
  { agentVersion, env, file, onHangup, stop, replaces = false, modeNote, outdated, onSlots, startFront }: RunOptions,
): Promise<'stopped' | 'outdated'> {
  let latest = config;
  const patroni = new AbortController();
  const ending = AbortSignal.any([stop, patroni.signal, ...(outdated === undefined ? [] : [outdated])]);
  const { settings: log, mistakes } = logSettings(config.log, env);
  // Beside Patroni, two programs would rotate the same file.
  const { logger, adopt: adoptLog } = openLog(log, config.ha === 'beside' ? 'slotkeeper.log' : 'patroni.log');
  const { name, scope, ha } = config;
  const started = {
    kind: 'agent_started',
    version: agentVersion,
    file: file.path,
    ha,
    scope,
    user: ownName(),
  } as const;
  logEvent(started, logger, name);
  if (modeNote !== undefined) logger.info(modeNote);
  for (const mistake of mistakes) logger.warn({ mistake }, `Invalid environment variable: ${mistake}`);
  const logUnused = ({ unused }: AgentConfig): void => {
    // In the other modes the file is often shared with the program that uses these settings.
    const level = ha === 'manage' ? 'warn' : 'info';
    const fate = ha === 'beside' ? 'are left to Patroni' : `have no effect with ha: ${ha}`;
    if (unused.length > 0) logger[level]({ ha, settings: unused }, `These settings ${fate}: ${unused.join(', ')}`);
  };
  logUnused(config);
  const logNote = (note: string): void => logger.warn({ note }, `A setting was adjusted or ignored: ${note}`);
  config.notes.forEach(logNote);

  const manager = serviceManager(env['NOTIFY_SOCKET'], (why) =>
    logger.warn({ why }, `Could not notify the service manager: ${why}`),
  );

  const slotNotes = (why: string): void =>
    logger.warn({ why }, `Could not record all slots in the WAL, so a restored backup would lack some: ${why}`);
  let cluster: LeadConfig | null = null;
  const outside = openPorts(
    config,
    () => latest,
    slotNotes,
    () => cluster,
  );
  const settings = agentSettings(config, agentVersion);
  const own = async (): Promise<void> => {
    if (replaces) await dismissPredecessor(config, stop);
    await refuseTakenName(settings.self, settings.keys, outside);
    await expectOwnServer(config);
    await holdManagedData(config);
  };
  await own().catch((error: unknown) => {
    logger.fatal(`slotkeeper could not start; PostgreSQL is not affected: ${describeError(error)}`);
    throw error;
  });
  const why = await whyNoRestarts(config);
  if (why !== null) logger.warn({ why }, `This agent cannot restart its server: ${why}; ${withoutRestarts.effect}`);
  await setStartAtBoot(config).then(
    (changes) => changes.forEach((change) => logger.info(change)),
    (error: unknown) => logger.warn(`Could not update Debian's cluster for ha: ${ha}: ${describeError(error)}`),
  );
  const requests$ = new Subject<AgentRequest>();
  const said$ = new ReplaySubject<AgentEvent>(eventsKept);
  const lifeline = openLifeline(config, outside.consul.secretsInUse(), (text, facts) =>
    said$.next({ kind: 'lifeline_said', text, ...facts }),
  );
  const { tls } = config.restapi;
  const restMaterial = rotating(() => restTls(latest.restapi.tls), {
    onReplaced: (material) => rest.adoptTls(tls === null ? material : serverOptions(tls, material)),
  });
  const credentials = agentCredentials(() => latest, { ports: outside, rest: restMaterial, lifeline });
  const reload$ = new Subject<null>();
  const reload = (): void => {
    manager.tell({ phase: 'reloading' });
    reload$.next(null);
  };
  onHangup(reload);
  const reloads$ = reload$.pipe(
    concatMap(() => readAgain(latest, file)),
    tap(() => manager.tell({ phase: 'ready' })),
    concatMap(async ({ adopted, problems }): Promise<Reloaded> => {
      if (adopted === null) return { self: null, problems };
      if (!equal(latest.unused, adopted.config.unused)) logUnused(adopted.config);
      adopted.config.notes.filter((note) => !latest.notes.includes(note)).forEach(logNote);
      latest = adopted.config;
      adoptLog(logSettings(latest.log, env).settings);
      rest.adopt(requestPolicy(latest));
      // The actions that follow a reload should already use the new credentials.
      await waitAtMost(reloadWaitMs, credentials.refresh());
      return { self: agentSettings(latest, agentVersion).self, problems };
    }),
  );
  const problems$ = merge(
    watchCredentials(credentials, outside.clock),
    watchRestFailures(said$, outside.clock),
    lifeline?.problems$ ?? EMPTY,
  );
  const ports = { ...outside, lifeline, requests$, reloads$, problems$ };
  const tally = outcomeTally();
  const rest = await openRest(
    {
      listen: config.restapi.listen,
      isInherited: config.restapi.isInherited === true,
      tls: tls === null ? null : serverOptions(tls, await restMaterial.get()),
      ...requestPolicy(config),
      reload,
      commands:
        config.managed === null
          ? null
          : {
              failoverKey: settings.keys.failover,
              ask: (it) => requests$.next(it),
              copyObstacle: async (source) =>
                (await ports.managed?.copyObstacle(source, withTimeout(stop, copyCheckMs))) ?? null,
            },
      clock: ports.clock,
      report: (event) => said$.next(event),
      config: { consul: ports.consul, key: settings.keys.config, canBegin: config.ha === 'observe' },
      metrics: (moment) => metricsPage(moment, tally, credentials.state().certificates),
    },
    startFront,
  );

  manager.tell({ phase: 'ready' });
  let isLeftRunning = false;
  const leaving$ = new Subject<'shutdown' | 'agent_stopped'>();
  const onStop = (): void => {
    manager.tell({ phase: 'stopping' });
    const how = leavingOf(stop);
    const isServerStopped = config.managed !== null && how === 'in_order' && !isLeftRunning;
    said$.next({ kind: 'agent_told_to_end', how, isServerStopped });
    if (how === 'in_order') leaving$.next(isServerStopped ? 'shutdown' : 'agent_stopped');
  };
  if (stop.aborted) onStop();
  else stop.addEventListener('abort', onStop, { once: true });

  const keepAddresses = memberAddresses();
  const turns$ = agent(settings, ports, stopped(ending)).pipe(
    tap((turn) => {
      const { keys } = turn.view.consul;
      isLeftRunning = isLeftUnfenced(turn.view);
      // In time for this turn's actions, which read their settings only after an await.
      cluster = configOf(turn.view)?.lead ?? cluster;
      if (config.ha === 'observe' && keys !== null && hasPatroni(keys) && !patroni.signal.aborted) {
        said$.next({ kind: 'patroni_found' });
        patroni.abort();
      }
      if (config.managed !== null) keepAddresses(keys);
      onSlots?.(turn.view.verdicts.length);
      rest.show(turn);
      manager.tell({ status: statusOf(turn) });
    }),
    tap(({ learnt }) => {
      if (learnt.kind === 'left') return;
      for (const part of partsOf(learnt)) if (part.kind === 'outcome') tally.count(part.outcome);
    }),
    finalize(() => {
      said$.complete();
      leaving$.complete();
    }),
    share(),
  );
  const tell = tellTurns();
  // Renewals of the session come every few seconds and are not reported.
  const news$ = turns$.pipe(
    distinctUntilChanged(
      (before, { learnt, plan }) => ['session', 'lease'].includes(learnt.kind) && plan === before.plan,
    ),
  );
  const events$ = merge(
    said$,
    news$.pipe(concatMap(tell)),
    callbackEvents(() => latest, news$),
  ).pipe(tap((event) => rest.tell(event, name)));
  const records$ = keepRecords(turns$, leaving$, settings.keys, ports).pipe(
    tap(({ key, why }) => logger.debug({ key, why }, `Could not write the key ${key}: ${why}`)),
  );
  // The only subscription of the program. It completes when the agent has left, and fails on a bug.
  await lastValueFrom(merge(turns$, records$, logEvents(events$, logger, name, log.format)), { defaultValue: null })
    .catch((error: unknown) => {
      const left =
        config.managed === null ? 'keeps running' : 'keeps running if it is a standby; the lifeline stops a primary';
      logger.fatal(
        `slotkeeper is exiting after an internal error, please report it: ${describeError(error)}; PostgreSQL ${left}`,
      );
      throw error;
    })
    .finally(() => {
      stop.removeEventListener('abort', onStop);
      return rest.close();
    });
  return stop.aborted || !ending.aborted ? 'stopped' : 'outdated';
}

function requestPolicy({ restapi }: AgentConfig): RequestPolicy {
  return {
    access: accessOf(restapi),
    extraHeaders: restapi.extraHeaders,
  };
}

/** The results of the configured callbacks; none if slotkeeper does not manage the server. */
function callbackEvents(latest: () => AgentConfig, turns$: Observable<LearntTurn>): Observable<AgentEvent> {
  const { managed, scope } = latest();
  if (managed === null) return EMPTY;
  let commands = noCallbacks;
  const due$ = dueCallbacks(turns$.pipe(tap(({ view }) => (commands = callbacksOf(view) ?? commands))));
  return runCallbacks(due$, { commandsNow: () => commands, userNow: () => callbackUser(latest()), scope }).pipe(
    map(({ callback, trouble, output }) => ({
      kind: 'callback_ended',
      callback: callback.kind,
      role: callback.role,
      trouble,
      output,
    })),
  );
}

/** The agent's operating-system user, which decides what it may read and start. */
function ownName(): string {
  try {
    return userInfo().username;
  } catch {
    // In a container, a user may have only a number.
    return String(process.getuid?.() ?? '?');
  }
}

function stopped(signal: AbortSignal): Observable<Leaving> {
  return signal.aborted
    ? of(leavingOf(signal))
    : new Observable((subscriber) => {
        signal.addEventListener('abort', () => subscriber.next(leavingOf(signal)), { once: true });
      });
}

function leavingOf(signal: AbortSignal): Leaving {
  return signal.reason === 'for_successor' ? 'for_successor' : 'in_order';
}
