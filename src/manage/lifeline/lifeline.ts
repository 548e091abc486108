// The lifeline: stopping the server when the agent cannot.
//
// A lease is worthless if the process that enforces it can crash, hang or be killed, and PostgreSQL keeps accepting writes
// without its agent. Making the server a child that dies with the agent would turn every restart or upgrade of the agent into a
// failover. A watchdog device resets the whole host, and many hosts have none.
//
// So a second, small process holds the lease's deadline. The agent sends it each renewal through a pipe, and begins nothing that
// lets the server accept writes before the lifeline has confirmed that (`agent/act/guard.ts`). At the deadline the lifeline
// stops the server, whatever became of the agent (`decision.ts`). It records its guard in a file, so the lifeline of the next
// agent can take over, and an agent that returns within the lease costs a working primary no outage.
//
// The lifeline also releases the leader key. A session bound to a health check would free the key only after a lock delay that
// outlasts the lease. The lifeline knows that the server is down, so it deletes the key, checking session and term, and no delay
// follows.
//
// It is built as `dist/lifeline/main.js`. That path must stay, because an agent that runs during an upgrade starts it from
// there.

import { type ChildProcess, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { firstValueFrom, type Observable, Subject, type Subscription } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import { equal } from '../../base/equal.ts';
import { describeError } from '../../base/errors.ts';
import type { ProblemChange } from '../../credentials/watch.ts';
import type { Guard } from '../../domain/lead.ts';
import type { Lifeline } from '../../postgres/managed-port.ts';
import { processWith } from '../../process/process-table.ts';
import { lifelineAvailability } from './availability.ts';
import {
  asLine,
  type ConsulAccess,
  eachMessage,
  type LifelineOrder,
  machineMs,
  type NoticeFacts,
  type Reply,
  type Request,
} from './message.ts';
import { within } from './timeout.ts';
import { watchdogNeeds, watchdogObstacle } from './watchdog.ts';

export interface LifelineSettings extends Omit<LifelineOrder, 'agent'> {
  readonly clock: Clock;
  /** The lifeline's messages, for the log. */
  readonly report: (text: string, facts?: NoticeFacts) => void;
}

export interface LifelineProcess extends Lifeline {
  /** Passes rotated credentials to the lifeline, and to any that replaces it. */
  useConsul(consul: ConsulAccess): void;
  onClockJump(listener: () => void): () => void;
  readonly problems$: Observable<ProblemChange>;
}

/** The heap stays small, and it needs neither a second thread nor a compiler: it only ever handles a few lines a second. */
const nodeOptions = [
  '--max-old-space-size=16',
  '--max-semi-space-size=1',
  '--single-threaded',
  '--v8-pool-size=0',
  '--no-sparkplug',
  '--no-maglev',
  '--no-turbofan',
  '--expose-gc',
];
/** A lifeline that does not answer within this time is replaced. */
const answerMs = 2_000;
/** A new lifeline that has said nothing for this long gets a request, so that it answers or is replaced. */
const silentMs = 7_000;
/** How long `close` waits for the end of a lifeline that guards nothing. */
const endingMs = 1_000;
/** A lifeline that dies is replaced at once, but not more often than this. */
const restartMs = 1_000;

interface Waiting {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * The lifeline as a process of its own, which outlives this one. It has its own session and process group, so that
 * signals for the agent's group do not reach it. It is started now, and takes over what a lifeline of an earlier agent
 * guards. A lifeline that dies or hangs is replaced at once, and gets the newest guard. `close` lets it end. If a guard
 * is in force, that happens at its deadline, or when the server is stopped; otherwise at once.
 */
export function createLifeline(
  { clock, report, ...order }: LifelineSettings,
  program = fileURLToPath(new URL('../../lifeline/main.js', import.meta.url)),
): LifelineProcess {
  const waiting = new Map<number, Waiting>();
  const jumpListeners = new Set<() => void>();
  const restarted$ = new Subject<void>();
  const availability = lifelineAvailability(clock.scheduler);
  const agent = processWith(process.pid);
  let { consul } = order;
  let child: ChildProcess | null = null;
  let killed: ChildProcess | null = null;
  let restartedAtMs = -Infinity;
  let newest: Guard = { kind: 'none' };
  let lastNumber = 0;
  let isClosed = false;
  let probe: Subscription | undefined;

  const send = (request: Request): void => {
    child?.stdin?.write(asLine(request));
  };
  const take = (reply: Reply): void => {
    if (reply.kind === 'said') {
      report(reply.text, { wasDown: reply.wasDown === true, ...(reply.wasDown === false ? { hasFenced: true } : {}) });
      return;
    }
    probe?.unsubscribe();
    // The lifeline of an earlier release sends no `ready`.
    if (!isClosed && (reply.kind === 'ready' || reply.kind === 'in_force')) availability.answered();
    if (reply.kind === 'ready') return;
    if (reply.kind === 'clock_jumped') {
      for (const listener of jumpListeners) listener();
      return;
    }
    const waiter = waiting.get(reply.number);
    waiting.delete(reply.number);
    if (reply.kind === 'in_force') waiter?.resolve();
    else waiter?.reject(new Error(reply.why));
  };
  const replace = (how: string): void => {
    child = null;
    probe?.unsubscribe();
    if (isClosed) return;
    for (const { reject } of waiting.values()) reject(new Error(`the lifeline ${how}`));
    waiting.clear();
    report(`the lifeline ${how}; starting a new one`);
    availability.ended(how);
    clock.scheduler.schedule(restart, Math.max(0, restartedAtMs + restartMs - machineMs()));
  };
  const start = (): void => {
    availability.started();
    try {
      launch();
    } catch (error) {
      // Node.js throws some failures, such as a lack of memory, and emits the others.
      replace(`could not be started: ${describeError(error)}`);
    }
  };
  const launch = (): void => {
    const started = spawn(process.execPath, [...nodeOptions, program], {
      cwd: '/',
      detached: true,
      env: environment(process.env),
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    child = started;
    const lose = (how: string): void => {
      if (child === started) replace(killed === started ? 'did not answer and was killed' : how);
    };
    started.once('error', (error) => lose(`could not be started: ${error.message}`));
    started.once('exit', (code, signal) =>
      lose(signal === null ? `exited with status ${code ?? '?'}` : `was terminated by ${signal}`),
    );
    // Without free file descriptors there are no pipes, and an error follows.
    if (child.stdin == null) return;
    // The agent ends when it is done, whether or not its lifeline is.
    started.unref();
    for (const pipe of [started.stdin, started.stdout] as unknown as readonly Socket[]) {
      pipe.on('error', () => undefined);
      pipe.unref();
    }
    started.stdout.setEncoding('utf8').on(
      'data',
      eachMessage((message) => take(message as Reply)),
    );
    send({ kind: 'begin', order: { ...order, consul, agent } });
    probe = clock.scheduler.schedule(askAgain, silentMs);
  };
  const restart = (): void => {
    if (isClosed) return;
    restartedAtMs = machineMs();
    start();
    // The agent was told that the guard is not in force, and will ask again. Until then it is safer to have it in force.
    if (newest.kind === 'leader') askAgain();
    restarted$.next();
  };
  const askAgain = (): void => {
    ask(newest).catch((error: unknown) => report(`the lifeline did not confirm its guard: ${describeError(error)}`));
  };
  const ask = (guard: Guard): Promise<void> => {
    const number = (lastNumber += 1);
    return new Promise((resolve, reject) => {
      if (child === null) {
        reject(new Error('the lifeline is not running'));
        return;
      }
      const asked = child;
      const timer = clock.scheduler.schedule(() => {
        // Its exit rejects all waiting requests.
        if (!waiting.has(number)) return;
        killed = asked;
        asked.kill('SIGKILL');
      }, answerMs);
      waiting.set(number, {
        resolve: () => {
          timer.unsubscribe();
          resolve();
        },
        reject: (error) => {
          timer.unsubscribe();
          reject(error);
        },
      });
      send({ kind: 'guard', number, guard: onMachineClock(guard, clock) });
    });
  };
  /** A standby's lifeline is idle, so a hang shows only at the promotion. That must not fail if the next lifeline works. */
  const askAcrossRestart = async (guard: Guard): Promise<void> => {
    try {
      await ask(guard);
    } catch (error) {
      if (guard.kind === 'none' || child !== null) throw error;
      await firstValueFrom(restarted$, { defaultValue: undefined });
      if (newest.kind === 'none' || newest.term !== guard.term) throw error;
      await ask(newest);
    }
  };

  start();
  return {
    ...(order.watchdog.mode === 'required'
      ? { watchdogObstacle: (leaseMs: number) => watchdogObstacle(order.watchdog.device, leaseMs) }
      : {}),
    ...(order.watchdog.mode === 'off' ? {} : { watchdogNeeds: () => watchdogNeeds(order.watchdog) }),
    problems$: availability.problems$,
    guard: (guard) => {
      newest = guard;
      return askAcrossRestart(guard);
    },
    onClockJump: (listener) => {
      jumpListeners.add(listener);
      return () => void jumpListeners.delete(listener);
    },
    useConsul: (rotated) => {
      if (isClosed || equal(consul, rotated)) return;
      consul = rotated;
      send({ kind: 'consul', consul });
    },
    close: async (leaving) => {
      if (leaving === 'for_successor') send({ kind: 'await_successor' });
      isClosed = true;
      probe?.unsubscribe();
      restarted$.complete();
      availability.close();
      const open = child;
      if (open === null) return;
      const gone = new Promise<void>((resolve) => open.once('exit', () => resolve()));
      await new Promise<void>((resolve) => (open.stdin == null ? resolve() : open.stdin.end(resolve)));
      if (newest.kind === 'none') await within(endingMs, gone, undefined);
    },
  };
}

/** The agent's clock begins with its process, the machine's with the machine. */
function onMachineClock(guard: Guard, clock: Clock): Guard {
  if (guard.kind === 'none') return guard;
  return { ...guard, deadlineMs: guard.deadlineMs + machineMs() - clock.monotonicMs() };
}

/** Only what the lifeline needs. Its environment must not contain the agent's secrets. */
function environment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const names = ['PATH', 'NODE_EXTRA_CA_CERTS', 'SSL_CERT_FILE', 'SSL_CERT_DIR'];
  return Object.fromEntries(names.flatMap((name) => (env[name] === undefined ? [] : [[name, env[name]]])));
}
