import { describeError } from '../../base/errors.ts';
import { parseLsn } from '../../domain/lsn.ts';
import type { AgentFileOptions } from '../agent.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { isHolder, releaseCaller, startHolder, tellCaller } from './holder.ts';

export interface PromoteOptions extends AgentFileOptions {
  readonly beyond: string | null;
  readonly force: boolean;
  readonly prepare: boolean;
}

/**
 * `slotkeeper promote`: the write barrier and the WAL skip for a failover that something else decides. With `--prepare` only
 * a wrong command line fails, because Patroni does not promote after a failed `pre_promote`.
 */
export async function promote(options: PromoteOptions, terminal: Terminal): Promise<ExitCode> {
  const beyond = options.beyond === null ? null : parseLsn(options.beyond);
  if (beyond === undefined)
    throw new UsageError(`--beyond must be a WAL position such as 5/A000028, not "${options.beyond ?? ''}"`);
  const run = async (output: Terminal): Promise<void> =>
    (await import('./promote-standby.ts')).promoteStandby({ ...options, beyond }, output);
  if (!options.prepare) {
    await run(terminal);
  } else if (isHolder(terminal)) {
    await run({ ...terminal, out: tellCaller, err: tellCaller }).catch((error: unknown) =>
      tellCaller(`slotkeeper: warning: no write barrier: ${describeError(error)}`),
    );
    releaseCaller();
  } else if (terminal.env['PROMOTED_BY_SLOTKEEPER'] === undefined) {
    await startHolder(terminal);
  }
  return exitCodes.ok;
}
