import { complaintIn } from './log-complaint.ts';
import type { ManagedContext } from './managed-context.ts';
import { serverShell } from './server-shell.ts';

/**
 * The server's output, then the files of its logging collector. A file that is older than the last start is about an earlier
 * run: somebody else may have started the server with another log. Refused clients are left out, because they can fill the output.
 */
const printLogs = `cd "$1"
{ printf '%s\\n' "$2"; sed 's/^[a-z]* //' current_logfiles 2> /dev/null || :; } | while IFS= read -r file; do
  if [ -f "$file" ] && [ ! postmaster.opts -nt "$file" ]; then
    tail -c 1000000 -- "$file" | grep -aE 'FATAL|PANIC|LOG' | grep -avF 'the database system is' | tail -n 40 | cut -b 1-700
  fi
done`;

/** Why the server has exited, as its log says; null = unknown. Read as the server's user, who controls these paths. */
export async function lastComplaint(work: ManagedContext, signal: AbortSignal): Promise<string | null> {
  const { directory, log } = work.place;
  return serverShell(work, printLogs, [directory.root, log], signal).then(complaintIn, () => null);
}
