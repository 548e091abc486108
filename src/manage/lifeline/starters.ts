import { isAbsolute, resolve } from 'node:path';
import { hasCode } from '../../base/errors.ts';
import { bounded } from '../../process/bounded.ts';
import {
  argumentsOf,
  processesOf,
  type ProcessIdentity,
  programOf,
  sharesMounts,
} from '../../process/process-table.ts';
import { isSameFile } from '../../process/same-file.ts';

/** `pg_ctl start` runs `sh -c 'exec …/postgres'`, and `setpriv` becomes the server in the same way. */
const shells: ReadonlySet<string> = new Set(['sh', 'dash', 'bash']);
const programs: ReadonlySet<string> = new Set(['pg_ctl', 'postgres', 'setpriv', ...shells]);
const startsServer = /\bpg_ctl"? .*\b(?:re)?start\b|\bpostgres"? /;

/** The programs that are about to run a server on the data directory `root`. Waits at most `readMs` for the disk. */
export async function startersOn(root: string, readMs: number): Promise<readonly ProcessIdentity[]> {
  const byPath = processesOf(programs, (commandLine) => startsServer.test(commandLine)).filter(({ pid }) =>
    directoriesOf(pid).some((path) => isAbsolute(path) && resolve(path) === root),
  );
  const areHere = await Promise.all(byPath.map(({ pid }) => seesSameDirectory(pid, root, readMs)));
  return byPath.filter((_each, at) => areHere[at]);
}

/** The data directories that a command line names. */
function directoriesOf(pid: number): readonly string[] {
  const given = argumentsOf(pid);
  const words = shells.has(programOf(pid)) ? [...given, ...given.flatMap(wordsOfScript)] : given;
  return words.flatMap((word, at) => {
    if (word === '-D' || word === '--pgdata') return words[at + 1] ?? [];
    return /^(?:-D|--pgdata=|PGDATA=)(.+)/s.exec(word)?.[1] ?? [];
  });
}

function wordsOfScript(script: string): readonly string[] {
  const words = script.match(/(?:"[^"]*"|'[^']*'|[^\s"';&|<>()])+/g) ?? [];
  return words.map((word) => word.replaceAll(/"([^"]*)"|'([^']*)'/g, '$1$2'));
}

/** In a container the same path is another directory. */
async function seesSameDirectory(pid: number, root: string, readMs: number): Promise<boolean> {
  if (sharesMounts(pid)) return true;
  const same = await bounded(readMs, isSameFile(root, `/proc/${pid}/root${root}`));
  if (same.kind === 'done') return same.value;
  // Root may not inspect the server's user if it lacks CAP_SYS_PTRACE, as in a container. It then sees only that container's
  // processes, and must still keep a server from starting after the fence.
  return same.kind === 'failed' && hasCode(same.error, 'EACCES') && process.geteuid?.() === 0;
}
