import { Interrupted } from '../../base/errors.ts';
import type { DrillResult } from '../../domain/drill.ts';
import { agentConfig, type AgentFileOptions } from '../agent.ts';
import { dryTurn } from '../dry-turn.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { programVersion } from '../version.ts';
import { withGateBlocks } from './drill-gate.ts';
import { drillJson, drillLines, verdictOf } from './drill-output.ts';
import { drillProgress } from './drill-progress.ts';
import { drillRecorder } from './drill-record.ts';
import { type DrillOptions, drillRequest, limitsOf } from './drill-request.ts';
import { runDrill } from './postgres/drill.ts';
import { asLimit, type DrillLimit } from './postgres/limit.ts';

const exitCodeOf = { passed: exitCodes.ok, failed: exitCodes.failure, not_checked: exitCodes.notChecked } as const;

/** `slotkeeper drill`: rehearses a promotion of the local standby, and prints what it would do to each slot. */
export async function drill(options: AgentFileOptions & DrillOptions, terminal: Terminal): Promise<ExitCode> {
  const { stop } = terminal;
  const limits = limitsOf(options, terminal);
  const config = await agentConfig(options, terminal);
  const { view } = await dryTurn(config, programVersion(), 'assumed', stop);
  const record = await drillRecorder({ ...options, ...limits }, config, view, terminal);
  const progress = drillProgress(terminal);
  let result: DrillResult | DrillLimit;
  try {
    const request = await drillRequest(config, view, options.slots, stop);
    result = withGateBlocks(await runDrill({ ...request, ...limits, onProgress: progress.show }, stop), view);
  } catch (error) {
    if (stop.aborted) throw new Interrupted('interrupted; the throw-away server and its files were removed');
    result = asLimit(error);
  } finally {
    progress.end();
  }
  if (options.json) terminal.out(drillJson(config.name, result));
  else for (const line of drillLines(config.name, result, terminal)) terminal.out(line);
  if (!(result instanceof Error)) await record(result);
  return exitCodeOf[verdictOf(result)];
}
