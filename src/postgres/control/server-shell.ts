import type { ManagedContext } from './managed-context.ts';
import { inEnglish, runProgram } from './program.ts';

/**
 * Runs a shell script as the server's user. Links in a data directory are under that user's control, so a root agent
 * must not follow them with its own privileges.
 */
export function serverShell(
  { settings, user }: ManagedContext,
  script: string,
  args: readonly string[],
  signal: AbortSignal = new AbortController().signal,
): Promise<string> {
  const program = { file: '/bin/sh', args: ['-ec', script, 'sh', ...args], user, environment: inEnglish };
  return runProgram(program, settings.clock, signal);
}
