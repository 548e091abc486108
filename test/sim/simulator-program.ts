import { type ChildProcess, fork } from 'node:child_process';
import { compiled } from './compiled.ts';

/**
 * For V8 in these processes: histories leave much short-lived garbage and next to nothing that stays, and nobody reads the
 * stacks of the thousands of errors that simulated servers answer with. An agent is thousands of small functions: with V8's usual
 * inlining, a third of the first minute goes into the compiler.
 */
const nodeOptions = [
  '--max-semi-space-size=32',
  '--single-threaded-gc',
  '--stack-trace-limit=0',
  '--max-inlined-bytecode-size=120',
  '--max-inlined-bytecode-size-cumulative=250',
];

export interface SimulatorProgram {
  readonly start: () => ChildProcess;
  readonly remove: () => Promise<void>;
}

/** Compiles a program that runs histories, so that any number of its processes can be started. */
export async function simulatorProgram(...what: Parameters<typeof compiled>): Promise<SimulatorProgram> {
  const { entry, remove } = await compiled(...what);
  return { start: () => fork(entry, { execArgv: nodeOptions }), remove };
}
