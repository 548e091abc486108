import { lstat } from 'node:fs/promises';
import { delimiter, isAbsolute, join } from 'node:path';
import type { PromotionObstacle } from '../../domain/promotion-obstacle.ts';
import { isSameFile } from '../../process/same-file.ts';
import { variablesOf } from '../control/start-environment.ts';
import { recoveryCommands } from '../sql/recovery-settings.ts';
import type { DataDirectory } from './data-directory.ts';
import { isMissing } from './durable-file.ts';
import { findServer } from './server-processes.ts';

/** The first word of a command whose exit status is that of this program, if the shell cannot run it. */
const programPattern = /^\s*([\w./+-]+)(?:\s[^|;\n]*)?$/;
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
  const mayExecute = (path: string): Promise<boolean> =>
    lstat(`/proc/${pid}/${isAbsolute(path) ? 'root' : 'cwd'}/${path}`).then(
      ({ mode }) => (mode & 0o111) !== 0,
      (error: unknown) => !isMissing(error),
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
