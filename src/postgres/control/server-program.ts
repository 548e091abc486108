import { type ChildProcess, spawn } from 'node:child_process';
import { realpathSync, statSync } from 'node:fs';
import { userInfo } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import type { Account, ServerUser } from '../files/server-user.ts';
import { isOfOneStart, type StartEnvironment } from './start-environment.ts';

/** PostgreSQL's server or one of its tools, or a command of the operator that works on the server's data. */
export interface ServerProgram {
  readonly file: string;
  readonly args: readonly string[];
  readonly user: ServerUser;
  /** Added to the rest of the environment, and stronger than it. */
  readonly environment?: Readonly<Record<string, string>>;
  /** The environment and limits of the previous server, which this one gets as well; null = those of the agent. */
  readonly like?: StartEnvironment | null;
  /** For standard output and error. */
  readonly outputFd: number;
}

/**
 * The one way in which the agent starts such a program: with all groups and the home of the account that it runs as, as
 * if that account had logged in. Without the group `ssl-cert` a server on Debian cannot read its TLS key and does not
 * start. With root's home, libpq finds no certificate that it may read, and continues without TLS. The returned process
 * is the program itself, because every wrapper before it uses `exec`. It has a session of its own, so that the agent's
 * signals do not reach it.
 */
export function spawnProgram({ file, args, user, environment, like, outputFd }: ServerProgram): ChildProcess {
  const variables = { ...environmentOf(user, like ?? null), ...environment };
  const isLater = like != null && user !== null && setprivFile() !== null;
  const program = isLater ? ['/bin/sh', '-c', withVariables, 'sh', file, ...args] : [file, ...args];
  const line = withEnvironment(like ?? null, asAccount(user, program));
  const [first = file, ...rest] = line.command;
  return spawn(first, rest, {
    // Another user may not be able to enter the agent's working directory, where an operator's relative paths begin.
    ...(user === null ? {} : { cwd: '/' }),
    detached: true,
    env: isLater ? { PATH: safePath, [variablesName]: exportsOf(variables) } : variables,
    stdio: ['ignore', outputFd, outputFd],
    ...line.ids,
  });
}

const safePath = '/usr/sbin:/usr/bin:/sbin:/bin';

/**
 * The server's user chose the environment of the previous server. A variable such as LD_PRELOAD would let that user run
 * code as root, before the process has changed its user. So these variables are set only after that change.
 */
const variablesName = 'SLOTKEEPER_VARIABLES';
const withVariables = `eval "unset ${variablesName}\n$${variablesName}"; exec "$@"`;
/** Variables that a shell sets itself and does not let anybody change. */
const ofShell = /^(UID|EUID|PPID|SHELLOPTS|BASHOPTS)$/;

/** As `export` commands. A shell accepts only names of this form. */
function exportsOf(variables: NodeJS.ProcessEnv): string {
  return Object.entries(variables)
    .filter(([name]) => /^[A-Za-z_]\w*$/.test(name) && !ofShell.test(name))
    .map(([name, value = '']) => `export ${name}='${value.replaceAll("'", `'\\''`)}'`)
    .join('\n');
}

interface Line {
  readonly command: readonly string[];
  /** For Node.js's `spawn`, which clears all other groups. Used only where `setpriv` is not installed. */
  readonly ids: { readonly uid?: number; readonly gid?: number };
}

export function asAccount(user: ServerUser, command: readonly string[]): Line {
  if (user === null) return { command, ids: {} };
  const { uid, gid, name } = user;
  const setpriv = setprivFile();
  if (setpriv === null) return { command, ids: { uid, gid } };
  // An account that the system does not know is in no group.
  const groups = name === null ? '--clear-groups' : '--init-groups';
  return { command: [setpriv, `--reuid=${uid}`, `--regid=${gid}`, groups, '--', ...command], ids: {} };
}

/** Limits that cannot be restored are skipped: a server with other limits is better than none. */
const likeBefore = `
  { [ -z "$1" ] || echo "$1" > /proc/$$/oom_score_adj
    for limit in $2; do prlimit --pid $$ "$limit"; done
  } 2> /dev/null
  shift 2
  exec "$@"`;

function withEnvironment(like: StartEnvironment | null, line: Line): Line {
  if (like === null) return line;
  const { oomScoreAdj } = like;
  // Only limits in the form that `start-environment.ts` writes. The server's user can change that file, and this may be a
  // command line of root's.
  const limits = like.limits.filter((limit) => /^--[a-z]+=(\d+|unlimited):(\d+|unlimited)$/.test(limit));
  return { ...line, command: ['/bin/sh', '-c', likeBefore, 'sh', oomScoreAdj, limits.join(' '), ...line.command] };
}

/** util-linux's, which knows groups; BusyBox has a smaller one of the same name. */
export function setprivFile(): string | null {
  const folders = [...(process.env['PATH'] ?? '').split(delimiter), '/usr/bin', '/bin'];
  for (const folder of folders.filter((one) => one.startsWith('/'))) {
    try {
      const file = realpathSync(join(folder, 'setpriv'));
      if (basename(file) === 'setpriv') return file;
    } catch {
      // Not in this folder.
    }
  }
  return null;
}

function environmentOf(user: ServerUser, like: StartEnvironment | null): NodeJS.ProcessEnv {
  const given = like?.environment ?? withoutClosed(environmentForOthers(process.env), user);
  if (user !== null && like === null) return { ...given, ...loginOf(user) };
  const account = user ?? ownAccount();
  const isHomeOpen = account === null || mayEnter(account, given['HOME']);
  return isHomeOpen ? given : { ...given, ...loginOf(account) };
}

/** With libpam-tmpdir, root has a temporary folder that only root enters. The other user then has the system's. */
function withoutClosed(given: NodeJS.ProcessEnv, user: ServerUser): NodeJS.ProcessEnv {
  const isClosed = (name: string, value = ''): boolean =>
    /^(TMP|TEMP)(DIR)?$/.test(name) && user !== null && !mayReach(user, value);
  return Object.fromEntries(Object.entries(given).filter(([name, value]) => !isClosed(name, value)));
}

export function loginOf({ name, home }: Account): Readonly<Record<string, string>> {
  return { HOME: home ?? '/', ...(name === null ? {} : { USER: name, LOGNAME: name }) };
}

function ownAccount(): Account | null {
  try {
    const { uid, gid, username, homedir } = userInfo();
    return { uid, gid, name: username, home: homedir };
  } catch {
    // The system has no account of this number.
    return null;
  }
}

/** Whether an account gets to a folder, from the root on. */
export function mayReach(account: Account, folder: string): boolean {
  return mayEnter(account, folder) && (dirname(folder) === folder || mayReach(account, dirname(folder)));
}

/** An agent that was started by `su` or `runuser` may still have the former user's HOME. */
function mayEnter({ uid, gid }: Account, folder: string | undefined): boolean {
  if (folder === undefined) return false;
  try {
    const is = statSync(folder);
    const bits = is.uid === uid ? is.mode >> 6 : is.gid === gid ? is.mode >> 3 : is.mode;
    return uid === 0 || (bits & 1) !== 0;
  } catch {
    return false;
  }
}

/**
 * Other programs must not get the agent's secrets, and libpq's variables would change where they connect to. The rest
 * stays: the operator's commands for backups and archives may need it.
 *
 * A server must not reach the agent's service manager (`NOTIFY_SOCKET`): it would report that the service stops when
 * only the server does. `PG_OOM_ADJUST_*` are the server's own: with them the kernel kills a backend before the
 * postmaster. `PGBACKREST_*` say where the archive is.
 */
export function environmentForOthers(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const own = /^(PG(?!_OOM_ADJUST_|BACKREST_)|PATRONI_|SLOTKEEPER_|CONSUL_|POSTGRES_)|^NODE_OPTIONS$/;
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !own.test(name) && !isOfOneStart(name)));
}
