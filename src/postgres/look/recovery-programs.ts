import { stat } from 'node:fs/promises';
import { delimiter, isAbsolute, join } from 'node:path';
import type { PromotionObstacle } from '../../domain/promotion-obstacle.ts';
import { isSameFile } from '../../process/same-file.ts';
import { variablesOf } from '../control/start-environment.ts';
import { recoveryCommands } from '../sql/recovery-settings.ts';
import type { DataDirectory } from '../files/data-directory.ts';
import { findServer } from '../files/server-processes.ts';

/** The program of a command, after `env` and variables, if the command's exit status shows that the shell cannot run it. */
const programPattern = /^\s*(?:(?:(?:\/usr\/bin\/)?env|(?!PATH=)\w+=[\w./:+-]*)\s+)*([\w./][\w./+-]*)(?:\s[^|;\n]*)?$/;
const shellWords =
  /^(\.|case|cd|command|echo|eval|exec|exit|export|false|for|if|printf|set|source|test|true|ulimit|umask|unset|until|while)$/;

/** The server can have another PATH and other mounts than the agent. In another container, even its links lead elsewhere. */
export async function commandObstacles(
  { root }: DataDirectory,
  settings: ReadonlyMap<string, string>,
): Promise<readonly PromotionObstacle[]> {
  const used = recoveryCommands.flatMap((setting) => {
    const program = programPattern.exec(settings.get(setting) ?? '')?.[1];
    return program === undefined || shellWords.test(program) ? [] : [{ kind: 'command', setting, program } as const];
  });
  const pid = used.length === 0 ? undefined : (await findServer(root)).postmaster?.pid;
  const variables = pid === undefined ? null : await variablesOf(pid);
  if (variables === null || !(await isSameFile(`/proc/${pid}/root`, '/').catch(() => false))) return [];
  const { uid: server } = await stat(root);
  const mayExecute = (path: string): Promise<boolean> =>
    stat(`/proc/${pid}/${isAbsolute(path) ? 'root' : 'cwd'}/${path}`).then(
      // The groups of the server's user are not known.
      ({ mode, uid }) => (mode & (uid === server ? 0o100 : 0o011)) !== 0,
      // Only root and the server's user can read its variables, so the server may not enter that folder either.
      () => false,
    );
  const obstacles: PromotionObstacle[] = [];
  for (const command of used) {
    const { program } = command;
    const places = program.includes('/')
      ? [program]
      : variables['PATH']?.split(delimiter).map((folder) => join(folder, program));
    if (places !== undefined && !(await Promise.all(places.map(mayExecute))).includes(true)) obstacles.push(command);
  }
  return obstacles;
}
