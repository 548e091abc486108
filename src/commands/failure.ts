import { describeError, Interrupted } from '../base/errors.ts';
import { ConsulError } from '../consul/port.ts';
import { textOf } from '../domain/hints/hint.ts';
import type { Problem } from '../domain/problem.ts';
import { exitCodes, type ExitCode } from './exit-code.ts';
import { withSourcePositions } from './stack.ts';
import type { Terminal } from './terminal/terminal.ts';

/** The command line asks for something that cannot be. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/** A configuration is wrong; all that is wrong with it is in `problems`. */
export class ConfigurationError extends Error {
  override readonly name = 'ConfigurationError';
  readonly problems: readonly Problem[];

  constructor(message: string, problems: readonly Problem[]) {
    super(message);
    this.problems = problems;
  }
}

/** Prints the error for a person, one line for each mistake, and returns the exit code. */
export function explainFailure(error: unknown, terminal: Terminal, debug: boolean): ExitCode {
  // Ctrl-C also aborts the running request to Consul, and that failure says nothing about Consul.
  const isCutOff = error instanceof ConsulError && terminal.stop.aborted;
  terminal.err(`slotkeeper: ${isCutOff ? 'interrupted: ' : ''}${describeError(error)}`);
  if (error instanceof ConfigurationError) for (const line of problemLines(error.problems)) terminal.err(line);
  if (error instanceof UsageError) terminal.err('Try: slotkeeper --help');
  if (debug && error instanceof Error && error.stack !== undefined) terminal.err(withSourcePositions(error.stack));
  if (error instanceof UsageError) return exitCodes.usage;
  if (error instanceof ConfigurationError) return exitCodes.badConfiguration;
  if (isCutOff || error instanceof Interrupted) return exitCodes.interrupted;
  return error instanceof ConsulError ? exitCodes.consul : exitCodes.failure;
}

export function problemLines(problems: readonly Problem[]): readonly string[] {
  return problems.map(({ severity, what, fix }) => {
    const mark = severity === 'warning' ? 'warning: ' : '';
    return `  - ${mark}${what}${fix === null ? '' : ` [${textOf(fix)}]`}`;
  });
}

/** "1 error", "3 errors". */
export function mistakes(problems: readonly Problem[]): string {
  if (problems.at(-1)?.code === 'config_more') return `more than ${problems.length - 1} errors`;
  return problems.length === 1 ? '1 error' : `${problems.length} errors`;
}
