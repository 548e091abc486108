import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import type { ServerUser } from '../files/server-user.ts';
import { runProgram } from './program.ts';

/** The settings that `folderObstacle` checks. */
export const folderSettings: readonly string[] = ['unix_socket_directories', 'logging_collector', 'log_directory'];

/** PostgreSQL accepts only the modes 0700 and 0750 for its data directory. */
const forbiddenBits = 0o027;

const printUnlessWritable = '[ -d "$1" ] && [ -w "$1" ] || echo no';
/** The server creates the last part of its `log_directory`. */
const printUnlessCreatable = `[ -e "$1" ] || set -- "\${1%/*}/"; ${printUnlessWritable}`;

/**
 * Why a server would not start with these folders; null = no obstacle was found. It checks them only at its start, so they
 * can change unnoticed while it runs.
 */
export async function folderObstacle(
  root: string,
  user: ServerUser,
  values: ReadonlyMap<string, string>,
  clock: Clock,
  signal: AbortSignal,
): Promise<string | null> {
  if (((await stat(root)).mode & forbiddenBits) !== 0) return `${root} must have mode 0700 or 0750`;
  const fails = async (script: string, folder: string): Promise<boolean> => {
    const program = { file: '/bin/sh', args: ['-c', script, 'sh', resolve(root, folder)], user };
    return (await runProgram(program, clock, signal)).endsWith('no');
  };
  for (const folder of socketFoldersIn(values.get('unix_socket_directories') ?? '')) {
    if (await fails(printUnlessWritable, folder))
      return `unix_socket_directories names ${folder}, in which the server cannot write`;
  }
  const logFolder = values.get('log_directory') ?? '';
  if (values.get('logging_collector') === 'on' && (await fails(printUnlessCreatable, logFolder)))
    return `log_directory is ${logFolder}, in which the server cannot write`;
  return null;
}

/** Without the names that begin with `@`, which are not in the file system. */
function socketFoldersIn(list: string): readonly string[] {
  const items = list.match(/"(?:[^"]|"")*"|[^,\s][^,]*/g) ?? [];
  return items
    .map((item) => (item.startsWith('"') ? item.slice(1, -1).replaceAll('""', '"') : item.trimEnd()))
    .filter((folder) => !folder.startsWith('@'));
}
