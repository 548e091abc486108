import type { ManagedContext } from '../control/managed-context.ts';
import { runProgram } from '../control/program.ts';
import { serverShell } from '../control/server-shell.ts';

/** Suffixes of the last valid version of a configuration file, and of a version with which the server did not start. */
export const workingSuffix = '.slotkeeper-working';
export const rejectedSuffix = '.slotkeeper-rejected';

const differs = '[ "$(cat "$file")" != "$(cat "$working" 2> /dev/null)" ]';

const scripts = {
  save: `${differs} && cp "$file" "$working.new" && mv "$working.new" "$working"`,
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
  working=$file${workingSuffix} rejected=$file${rejectedSuffix}
  if { ${scripts[step]}; } 2> /dev/null; then printf '%s\\n' "$file"; fi
done`;
  // Not abortable, because half a file is worse than either version.
  const program = { file: '/bin/sh', args: ['-c', script, 'sh', ...files], user };
  const done = (await runProgram(program, settings.clock, new AbortController().signal)).split('\n');
  return files.filter((file) => done.includes(file));
}

/** Deletes the saved versions in the data directory. A directory that the server's user cannot read has none. */
export async function removeWorkingFiles(work: ManagedContext): Promise<void> {
  const script = 'find "$1/" -xdev -type f "(" -name "*$2" -o -name "*$3" ")" -exec rm -f {} + || true';
  await serverShell(work, script, [work.place.directory.root, workingSuffix, rejectedSuffix]);
}
