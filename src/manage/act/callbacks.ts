import { type ChildProcess, spawn } from 'node:child_process';
import { catchError, concatMap, defer, groupBy, mergeMap, Observable, of, pairwise, switchMap } from 'rxjs';
import { describeError } from '../../base/errors.ts';
import type { Left } from '../../domain/lead.ts';
import type { CallbackCommands, CallbackKind, CommandLine } from '../../domain/server-commands.ts';
import { dropProtection } from '../../postgres/control/oom-protection.ts';
import { asAccount, loginOf } from '../../postgres/control/server-program.ts';
import type { ServerUser } from '../../postgres/files/server-user.ts';
import type { Observation } from '../../turn/observation.ts';
import { holdsLeader } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { callbacksOf } from '../view/commands.ts';
import { ownRole, type ServingRole } from '../view/role.ts';

export type { CallbackCommands, CallbackKind };

/** A role as Patroni names it to callbacks. */
export type CallbackRole = ServingRole | 'demoted';

/** A configured callback that is due, with its arguments. */
export interface Callback {
  readonly kind: CallbackKind;
  readonly role: CallbackRole;
}

/** What callbacks depend on: a view, and the observation that led to it. */
export interface CallbackTurn {
  readonly view: View;
  readonly learnt: Observation | Left;
}

/**
 * The callbacks that are due between two turns, by Patroni's rules. A change of the server's role causes only `on_role_change`.
 * Otherwise the finished action determines the callback. The agent runs `on_start` when it first sees a server, also one that somebody
 * else started.
 */
export function callbacksBetween(before: View, { view, learnt }: CallbackTurn): readonly Callback[] {
  // The newest look may be of a server that has stopped since.
  const [role = null, last = null] = [view, before].map((at) =>
    at.local.look === null ? null : ownRole(at, { server: at.local.look.role, isLeader: holdsLeader(at) }),
  );
  if (role === null) return [];
  if (last === null) return [{ kind: 'on_start', role }];
  if (role !== last) return [{ kind: 'on_role_change', role }];
  if (isGivenUp(before, learnt)) return [{ kind: 'on_role_change', role: 'demoted' }];
  const kind =
    learnt.kind === 'outcome' && learnt.outcome.kind === 'done' ? kindOf(learnt.outcome.done.action, role) : null;
  return kind === null ? [] : [{ kind, role }];
}

/** Whether the agent has released the leader key because its primary is down, without a switchover. */
function isGivenUp(before: View, learnt: CallbackTurn['learnt']): boolean {
  if (learnt.kind !== 'outcome' || learnt.outcome.kind === 'failed') return false;
  const isReleased = learnt.outcome.done.action.kind === 'release_leader';
  const isDown = before.local.contact.kind !== 'good' && before.local.look?.role === 'primary';
  return isReleased && isDown && before.memory.lead.handover === null;
}

type DoneAction = Extract<Extract<Observation, { kind: 'outcome' }>['outcome'], { kind: 'done' }>['done']['action'];

function kindOf(action: DoneAction, role: CallbackRole): CallbackKind | null {
  switch (action.kind) {
    case 'start_server':
      // If the role has changed, the next look causes `on_role_change` instead.
      return (action.term !== null) === (role === 'primary') ? 'on_start' : null;
    case 'stop_server':
      return 'on_stop';
    case 'restart_server':
    case 'start_after_copy':
      return 'on_restart';
    case 'configure_server':
      return action.recheck === undefined ? 'on_reload' : null;
    case 'follow':
      return 'on_reload';
    default:
      return null;
  }
}

/**
 * The callbacks of a run of the agent. It often sees its server before it knows the cluster configuration, which may define the
 * commands. The latest callback then waits for that.
 */
export function dueCallbacks(turn$: Observable<CallbackTurn>): Observable<Callback> {
  return defer(() => {
    let waiting: readonly Callback[] = [];
    return turn$.pipe(
      pairwise(),
      concatMap(([before, turn]) => {
        const due = [...waiting, ...callbacksBetween(before.view, turn)];
        const isKnown = due.length === 0 || callbacksOf(turn.view) !== null;
        waiting = isKnown ? [] : due.filter(({ kind }) => kind !== 'on_reload').slice(-1);
        return isKnown ? due : [];
      }),
    );
  });
}

export interface CallbackSettings {
  readonly commandsNow: () => CallbackCommands;
  /** Who runs the command; absent or null = the agent's own user. */
  readonly userNow?: () => Promise<ServerUser>;
  readonly scope: string;
}

/** How a callback's command ended. */
export interface CallbackEnd {
  readonly callback: Callback;
  /** Null = it succeeded. */
  readonly trouble: string | null;
  /** The end of what it wrote. */
  readonly output: string;
}

const outputCharacters = 2_000;
/** The command's last output may arrive a moment after its end. */
const lastOutputMs = 200;

/**
 * Runs the callback commands with Patroni's arguments: action, role, scope. At most one `on_reload` and one other callback run at
 * a time. When the next one is due, the running one is killed with all its child processes. Nothing waits for callbacks. Never
 * errors; completes when `callback$` has completed and the last commands have ended.
 */
export function runCallbacks(
  callback$: Observable<Callback>,
  { commandsNow, userNow, scope }: CallbackSettings,
): Observable<CallbackEnd> {
  return callback$.pipe(
    groupBy(({ kind }) => kind === 'on_reload'),
    mergeMap((alike$) =>
      alike$.pipe(
        switchMap((callback) => {
          const command = commandsNow()[callback.kind];
          if (command === null) return [];
          return defer(() => userNow?.() ?? of(null)).pipe(
            switchMap((user) => runCallback(callback, command, scope, user)),
            catchError((error: unknown) =>
              of({ callback, trouble: `could not be run: ${describeError(error)}`, output: '' }),
            ),
          );
        }),
      ),
    ),
  );
}

function runCallback(
  callback: Callback,
  command: CommandLine,
  scope: string,
  user: ServerUser,
): Observable<CallbackEnd> {
  return new Observable((subscriber) => {
    let output = '';
    const line = asAccount(user, [...command, callback.kind, callback.role, scope]);
    const [file = command[0], ...args] = line.command;
    const child = spawn(file, args, {
      // In the agent's own directory, as with Patroni, because the command's path may be relative. In a process group of its own,
      // so that it can be killed with its child processes.
      detached: true,
      env: { ...withoutSecrets(process.env), ...(user === null ? {} : loginOf(user)) },
      // Another user may not be able to enter that directory.
      ...(user === null ? {} : { cwd: '/' }),
      ...line.ids,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    dropProtection(child.pid);
    const end = (trouble: string | null): void => {
      subscriber.next({ callback, trouble, output: output.trim() });
      subscriber.complete();
    };
    for (const pipe of [child.stdout, child.stderr]) {
      pipe.setEncoding('utf8').on('data', (text: string) => (output = (output + text).slice(-outputCharacters)));
    }
    child.once('error', (error) => end(`could not be run: ${describeError(error)}`));
    let reading: NodeJS.Timeout | undefined;
    child.once('exit', (code, signal) => {
      const trouble =
        code === 0 ? null : signal === null ? `failed with exit status ${code ?? '?'}` : `was terminated by ${signal}`;
      child.once('close', () => end(trouble));
      // A background process of the command may keep the pipe open forever.
      reading = setTimeout(() => end(trouble), lastOutputMs);
    });
    return () => {
      clearTimeout(reading);
      killGroup(child);
    };
  });
}

function killGroup({ pid, exitCode, signalCode }: ChildProcess): void {
  if (pid === undefined || exitCode !== null || signalCode !== null) return;
  try {
    process.kill(-pid, 'SIGKILL');
  } catch {
    // It has just ended.
  }
}

/** A callback must not get the agent's secrets through the environment. */
function withoutSecrets(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const secret = /PASSWORD|PASSWD|TOKEN|SECRET|^PGPASSFILE$|^CONSUL_|^PATRONI_|^SLOTKEEPER_|^NODE_OPTIONS$/i;
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !secret.test(name)));
}
