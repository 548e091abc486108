import { readFile, readlink, stat } from 'node:fs/promises';
import * as z from 'zod';
import { parseStored, stamped } from '../../domain/stored-format.ts';
import { unitOfServer } from './server-unit.ts';

const schema = z.object({
  environment: z.record(z.string(), z.string()),
  /** The limits that differ from the agent's, as arguments for `prlimit`. */
  limits: z.array(z.string()),
  /** The kernel's `oom_score_adj` of the process; empty = not known. */
  oomScoreAdj: z.string(),
  /** The file that its standard error goes to, if the server's user can open it. */
  logFile: z.string().nullable(),
  /** Its own systemd unit. Absent if an older agent has written this. */
  unit: z.string().nullable().default(null),
  /** The names of the variables that were not saved, for `doctor`. */
  withheld: z.array(z.string()).optional(),
});

/** What a server was started with. A unit file may set variables and limits that the server's archive commands need. */
export type StartEnvironment = Readonly<z.infer<typeof schema>>;

export function encodeStartEnvironment(environment: StartEnvironment): string {
  return JSON.stringify(stamped('startEnvironment', environment));
}

/** Null = the text is invalid or has a newer format. Neither keeps a server from starting. */
export function parseStartEnvironment(text: string): StartEnvironment | null {
  try {
    return schema.safeParse(parseStored('startEnvironment', text, 'the start environment')).data ?? null;
  } catch {
    return null;
  }
}

/** Null = the system does not show it. */
export async function startEnvironmentOf(pid: number): Promise<StartEnvironment | null> {
  try {
    const [environment, limits, ownLimits, oomScoreAdj, controlGroups] = await Promise.all([
      readFile(`/proc/${pid}/environ`, 'utf8'),
      readFile(`/proc/${pid}/limits`, 'utf8'),
      readFile('/proc/self/limits', 'utf8'),
      readFile(`/proc/${pid}/oom_score_adj`, 'utf8'),
      readFile(`/proc/${pid}/cgroup`, 'utf8'),
    ]);
    const own = limitsIn(ownLimits);
    return {
      environment: variablesIn(environment),
      limits: limitsIn(limits).filter((limit) => !own.includes(limit)),
      oomScoreAdj: oomScoreAdj.trim(),
      logFile: await logFileOf(pid),
      unit: await unitOfServer(String(pid), controlGroups),
    };
  } catch {
    return null;
  }
}

/** Only its variables, which needs no call to systemd. Null = the system does not show them. */
export function variablesOf(pid: number): Promise<StartEnvironment['environment'] | null> {
  return readFile(`/proc/${pid}/environ`, 'utf8').then(variablesIn, () => null);
}

/** Null = standard error goes to a pipe, the journal, or a file that only root can open. */
async function logFileOf(pid: number): Promise<string | null> {
  const path = await readlink(`/proc/${pid}/fd/2`);
  const [file, process] = await Promise.all([stat(path).catch(() => null), stat(`/proc/${pid}`)]);
  const isItsOwn = file?.isFile() === true && file.uid === process.uid && (file.mode & 0o200) !== 0;
  return isItsOwn ? path : null;
}

/** Variables that are valid for one start only: pg_ctl's process id of its shell, and systemd's ways to talk to the process. */
export function isOfOneStart(name: string): boolean {
  return /^(PG_GRANDPARENT_PID|NOTIFY_SOCKET|WATCHDOG_PID|WATCHDOG_USEC|LISTEN_\w+|INVOCATION_ID|MAINPID)$/.test(name);
}

/** The settings of slotkeeper and Patroni, Consul's credentials, and the password of a container image. They are or contain secrets. */
const ofAgents = /^(PATRONI_|SLOTKEEPER_|CONSUL_\w*(TOKEN|AUTH)$|POSTGRES_\w*PASSWORD$)/;

/**
 * libpq's variables that would send the server's own connections to another host, or make them fail, because the agent's connection
 * strings do not always override them. `PGPASSWORD` even overrides their password file. Others, such as `PGHOST`, `PGSSLMODE` and
 * `PGSERVICEFILE`, have no effect on replication, and a foreign server or a script may need them.
 */
const misdirecting =
  /^PG(PASSWORD|HOSTADDR|SERVICE|OPTIONS|SSL(?!MODE$)[A-Z]+|GSSENCMODE|REQUIRE[A-Z]+|CHANNELBINDING|TARGETSESSIONATTRS|LOADBALANCEHOSTS|(MIN|MAX)PROTOCOLVERSION)$/;

/** The names of the variables that a managed server does not inherit; sorted. */
export function withheldOf(environment: StartEnvironment['environment']): readonly string[] {
  return Object.keys(environment)
    .filter((name) => ofAgents.test(name) || misdirecting.test(name))
    .sort();
}

/**
 * What a managed server inherits from one that somebody else started. The agent's configuration alone decides how it
 * connects to other members. Other secrets stay, such as the keys that `archive_command` needs.
 */
export function inheritable({ environment, limits, oomScoreAdj, logFile, unit }: StartEnvironment): StartEnvironment {
  const withheld = withheldOf(environment);
  const kept = Object.entries(environment).filter(([name]) => !withheld.includes(name));
  return { environment: Object.fromEntries(kept), limits, oomScoreAdj, logFile, unit };
}

export function variablesIn(environ: string): Readonly<Record<string, string>> {
  return Object.fromEntries(
    environ.split('\0').flatMap((entry) => {
      const [name = ''] = entry.split('=', 1);
      return name === '' || isOfOneStart(name) ? [] : [[name, entry.slice(name.length + 1)]];
    }),
  );
}

/** proc(5) and prlimit(1) have different names for them, and the same units. */
const limitNames: Readonly<Record<string, string>> = {
  'Max file size': 'fsize',
  'Max data size': 'data',
  'Max stack size': 'stack',
  'Max core file size': 'core',
  'Max processes': 'nproc',
  'Max open files': 'nofile',
  'Max locked memory': 'memlock',
  'Max address space': 'as',
};

export function limitsIn(text: string): readonly string[] {
  return text.split('\n').flatMap((line) => {
    const [, name = '', soft = '', hard = ''] = /^(Max [a-z ]+?) {2,}(\S+) +(\S+)/.exec(line) ?? [];
    const option = limitNames[name];
    return option === undefined ? [] : [`--${option}=${soft}:${hard}`];
  });
}
