// What a promotion needs outside the data directory: the programs of the recovery commands, and the tablespaces.

import { constants } from 'node:fs';
import { access, readlink, stat } from 'node:fs/promises';
import { delimiter, isAbsolute, join } from 'node:path';
import process from 'node:process';
import type { PromotionObstacle } from '../../../domain/promotion-obstacle.ts';
import { variablesOf } from '../../../postgres/control/start-environment.ts';
import { type DataDirectory, namesIn } from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import { findServer } from '../../../postgres/files/server-processes.ts';
import { isPermitted } from '../../../postgres/files/unreadable-files.ts';
import { groupsOf } from '../../../process/process-table.ts';
import { isSameFile } from '../../../process/same-file.ts';
import { recoveryCommands } from '../sql/recovery-settings.ts';
import type { Findings } from './catalog-watch.ts';

const { R_OK, W_OK, X_OK } = constants;

/** The program of a command, after `env` and variables, if the command's exit status shows that the shell cannot run it. */
const programPattern = /^\s*(?:(?:(?:\/usr\/bin\/)?env|(?!PATH=)\w+=[\w./:+-]*)\s+)*([\w./][\w./+-]*)(?:\s[^|;\n]*)?$/;
const shellWords =
  /^(\.|case|cd|command|echo|eval|exec|exit|export|false|for|if|printf|set|source|test|true|ulimit|umask|unset|until|while)$/;

/** Where dash and bash look without PATH, which `pg_ctlcluster` does not pass on. */
const shellPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** The files as the postmaster sees them. It can have another PATH, other groups and other mounts than the agent. */
interface ServerFiles {
  readonly path: string;
  place(path: string): string;
  mayUse(path: string, needs: number): Promise<'yes' | 'missing' | 'denied'>;
}

export async function outsideObstacles(
  { root }: DataDirectory,
  settings: ReadonlyMap<string, string>,
  major: number,
): Promise<Findings> {
  const commands = recoveryCommands.flatMap((setting) => {
    const program = programPattern.exec(settings.get(setting) ?? '')?.[1];
    return program === undefined || shellWords.test(program) ? [] : [{ kind: 'command', setting, program } as const];
  });
  const tablespaces = (await namesIn(join(root, 'pg_tblspc'))).filter((name) => /^\d+$/.test(name));
  if (commands.length + tablespaces.length === 0) return { found: [] };
  const files = await filesOfServer(root);
  if (files === null)
    return {
      found: [],
      unchecked: 'the recovery commands and tablespaces: this process cannot see the files of the server',
    };
  const found: PromotionObstacle[] = [];
  for (const command of commands) if (!(await mayExecute(files, command.program))) found.push(command);
  for (const name of tablespaces) {
    const path = `pg_tblspc/${name}`;
    const target = await readlink(join(root, path)).catch(() => path);
    // The kernel would resolve an absolute link in the agent's mounts, but a relative one in the server's.
    const use = await mayUseTablespace(files, isAbsolute(target) ? target : path, major);
    if (use !== 'yes') found.push({ kind: use, path });
  }
  return { found };
}

/** Whether this path in the data directory is a link to a folder that may exist for the server, though not for this process. */
export async function mayBeHidden({ root }: DataDirectory, path: string): Promise<boolean> {
  const target = await readlink(join(root, path)).catch(() => null);
  if (target === null) return false;
  const files = await filesOfServer(root);
  return files === null || (await files.mayUse(isAbsolute(target) ? target : path, X_OK)) === 'yes';
}

/** Null = they are not visible. In another container, even the server's links lead elsewhere. */
async function filesOfServer(root: string): Promise<ServerFiles | null> {
  const pid = (await findServer(root)).postmaster?.pid;
  const variables = pid === undefined ? null : await variablesOf(pid);
  if (pid === undefined || variables === null) return null;
  if (!(await isSameFile(`/proc/${pid}/root`, '/').catch(() => false))) return null;
  const [server, groups] = [await stat(root), groupsOf(pid)];
  const place = (path: string): string => `/proc/${pid}/${isAbsolute(path) ? 'root' : 'cwd'}/${path}`;
  const mayUse: ServerFiles['mayUse'] = async (path, needs) => {
    // Only root and the server's user can read its variables, so the server may not enter that folder either.
    const found = await stat(place(path))
      .catch(nullWhenMissing)
      .catch(() => 'denied' as const);
    if (found === null || found === 'denied') return found ?? 'missing';
    if (isPermitted({ uid: server.uid, gid: groups.includes(found.gid) ? found.gid : -1 }, found, needs)) return 'yes';
    // An access control list can permit more than the mode.
    if (process.getuid?.() !== server.uid) return 'denied';
    return access(place(path), needs).then(
      () => 'yes',
      () => 'denied',
    );
  };
  return { path: variables['PATH'] ?? shellPath, place, mayUse };
}

async function mayExecute(files: ServerFiles, program: string): Promise<boolean> {
  const places = program.includes('/') ? [program] : files.path.split(delimiter).map((folder) => join(folder, program));
  return (await Promise.all(places.map((path) => files.mayUse(path, X_OK)))).includes('yes');
}

/** A mount point without its volume is there, but lacks the folder of this major version. */
async function mayUseTablespace(files: ServerFiles, folder: string, major: number): ReturnType<ServerFiles['mayUse']> {
  const use = await files.mayUse(folder, X_OK);
  if (use !== 'yes') return use;
  const name = (await namesIn(files.place(folder))).findLast((each) => each.startsWith(`PG_${major}_`));
  return name === undefined ? 'missing' : files.mayUse(join(folder, name), R_OK | W_OK | X_OK);
}
