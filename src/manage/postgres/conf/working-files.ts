import { storedFiles, suffixesDeletedAfterCopy } from '../../../domain/stored-files.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { runProgram } from '../../../postgres/control/program.ts';
import { serverShell } from '../../../postgres/control/server-shell.ts';

const draft = `$working${storedFiles.workingVersion.endings.draft}`;
const differs = '[ "$(cat "$file")" != "$(cat "$working" 2> /dev/null)" ]';

const scripts = {
  save: `${differs} && cp "$file" "${draft}" && mv "${draft}" "$working"`,
  changed: `[ -s "$working" ] && ${differs}`,
  // The file is overwritten in place, so that it keeps its mode and a symbolic link stays one.
  restore:
    '{ if [ -e "$file" ]; then cp "$file" "$rejected"; else : > "$rejected"; fi; } && cp "$working" "$file" && touch "$rejected"',
  undo: 'cp "$rejected" "$file" && rm "$rejected"',
  unresolved: '[ -e "$rejected" ] && ! [ "$file" -nt "$rejected" ]',
} as const;

/**
 * Runs one step on each configuration file, and resolves to the files for which it succeeded. The server's user chooses
 * these paths, so the step runs as that user, never as root.
 */
export async function onWorkingFiles(
  { settings, user }: ManagedContext,
  step: keyof typeof scripts,
  files: readonly string[],
): Promise<readonly string[]> {
  if (files.length === 0) return [];
  const script = `umask 027
for file; do
  working=$file${storedFiles.workingVersion.name} rejected=$file${storedFiles.rejectedVersion.name}
  if { ${scripts[step]}; } 2> /dev/null; then printf '%s\\n' "$file"; fi
done`;
  // Not abortable, because half a file is worse than either version.
  const program = { file: '/bin/sh', args: ['-c', script, 'sh', ...files], user };
  const done = (await runProgram(program, settings.clock, new AbortController().signal)).split('\n');
  return files.filter((file) => done.includes(file));
}

/** Deletes the saved versions in the data directory. A directory that the server's user cannot read has none. */
export async function removeWorkingFiles(work: ManagedContext): Promise<void> {
  const script = 'root=$1; shift; find "$root/" -xdev -type f "(" "$@" ")" -exec rm -f {} + || true';
  const anySuffix = suffixesDeletedAfterCopy.flatMap((suffix) => ['-o', '-name', `*${suffix}`]).slice(1);
  await serverShell(work, script, [work.place.directory.root, ...anySuffix]);
}
