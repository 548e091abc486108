import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import type { Clock } from '../../base/clock.ts';
import { hiddenServerText } from '../../domain/hidden-server.ts';
import type { ServerLook } from '../../domain/server.ts';
import { childrenOf, parentOf, type ProcessIdentity, programOf } from '../../process/process-table.ts';
import { dataDirectory, hasLockFile } from '../files/data-directory.ts';
import { majorOnDisk } from '../files/recovery-signal.ts';
import { findServer } from '../files/server-processes.ts';
import type { ControlSettings } from '../settings.ts';
import { missingProgram } from './installed.ts';
import { restartingUnitOf } from './server-unit.ts';
import { variablesOf } from './start-environment.ts';

/** Init programs for containers, which exit when the command that they have started exits. */
const containerInit = /^(docker-init|podman-init|tini|tini-static|dumb-init|catatonit)$/;
const checkEveryMs = 30_000;

/**
 * Why this agent cannot stop the server and start it again, typically because it runs in another container; null = no
 * obstacle is known. `state`: `answering` if the caller has just reached the server over SQL.
 */
export async function whyUnrestartable(
  dataDir: string,
  control: ControlSettings,
  state: 'answering' | 'unknown',
): Promise<string | null> {
  const { postmaster, isHidden, isCertain } = await findServer(dataDir);
  if (postmaster === null) {
    // A server that shares nothing but its files looks crashed. Starting it again would put two servers on one directory.
    const isElsewhere = state === 'answering' && isCertain && (await hasLockFile(dataDirectory(dataDir)));
    if (isHidden || isElsewhere) return hiddenServerText(dataDir);
  } else if (endsContainer(postmaster))
    return 'the postmaster is the main process of its container, which would end with it';
  if (control.kind === 'commands') return null;
  const unit = postmaster === null ? null : await restartingUnitOf(postmaster.pid);
  if (unit !== null) return `${unit} has Restart=, so systemd would start a second server after a stop by the agent`;
  // Without `bin_dir`, pg_ctl on the server's own PATH shows where its programs are.
  const variables = postmaster === null ? null : await variablesOf(postmaster.pid);
  const { binDir } = control;
  return (
    missingProgram('pg_ctl', binDir, (variables ?? process.env)['PATH']) ??
    (binDir === null ? null : otherVersion(binDir, dataDir))
  );
}

/** The version is read from the small `pg_ctl`, so that root does not have to run a program. */
async function otherVersion(binDir: string, dataDir: string): Promise<string | null> {
  const program = await readFile(join(binDir, 'pg_ctl'), 'latin1').catch(() => '');
  const found = /pg_ctl \(PostgreSQL\) (\d+)/.exec(program)?.[1];
  const major = await majorOnDisk(dataDirectory(dataDir)).catch(() => null);
  if (found === undefined || major === null || Number(found) === major) return null;
  return `postgresql.bin_dir has the programs of PostgreSQL ${found}, and the data is of version ${major}`;
}

function endsContainer({ pid }: ProcessIdentity): boolean {
  if (pid === 1) return true;
  if (parentOf(pid) !== 1 || !containerInit.test(programOf(1))) return false;
  // The init process also adopts every daemon. Its own command is its oldest child.
  const [oldest] = [...childrenOf({ pid: 1 })].sort((a, b) => Number(a.startedTicks) - Number(b.startedTicks));
  return oldest?.pid === pid;
}

/** Returns a function that adds `unrestartable` to the look of a standby. */
export function watchRestartability(
  dataDir: string,
  control: ControlSettings,
  clock: Clock,
): (look: ServerLook) => Promise<ServerLook> {
  let last: { readonly startedAtWallMs: number; readonly atMs: number; readonly why: string | null } | null = null;
  return async (look) => {
    if (look.role === 'primary') return look;
    const { startedAtWallMs } = look;
    const atMs = clock.monotonicMs();
    if (last?.startedAtWallMs !== startedAtWallMs || atMs - last.atMs >= checkEveryMs) {
      // An unreadable directory must not fail the look. The file copy checks again before it stops the server.
      last = { startedAtWallMs, atMs, why: await whyUnrestartable(dataDir, control, 'answering').catch(() => null) };
    }
    return last.why === null ? look : { ...look, unrestartable: last.why };
  };
}
