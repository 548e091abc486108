import { Interrupted } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import { sizeText } from '../../base/size.ts';
import { type DrillResult, isFailed, type SlotDrill } from '../../domain/drill.ts';
import { textOf } from '../../domain/hints/hint.ts';
import { isLineDue } from '../../domain/progress.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { duration } from '../../report/words/said.ts';
import { foreignGateFix } from '../../slots/plan/standby-gate-problems.ts';
import { blockAfterPromotion } from '../../slots/view/foreign-gate.ts';
import { findSlot } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { agentConfig, type AgentFileOptions } from '../agent.ts';
import { dryTurn } from '../dry-turn.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { programVersion } from '../version.ts';
import { drillJson, drillLines, verdictOf } from './drill-output.ts';
import { drillRecorder } from './drill-record.ts';
import { type DrillOptions, drillRequest, limitsOf } from './drill-request.ts';
import { runDrill } from './postgres/drill.ts';
import { notUsableNow } from './postgres/findings.ts';
import { asLimit, type DrillLimit } from './postgres/limit.ts';
import type { DrillRequest } from './postgres/request.ts';

const tickMs = 1_000;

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

/** The result with what the standby list would do to consumers. The throw-away server cannot show that, because no standby follows it. */
function withGateBlocks(result: DrillResult, view: View): DrillResult {
  const { look } = view.local;
  const blocked = (found: SlotDrill): SlotDrill | null => {
    const copy = look === null ? undefined : findSlot(look, found.slot);
    if (look === null || copy?.type !== 'logical' || isFailed(found)) return null;
    const block = blockAfterPromotion(view, look, copy);
    return block === null
      ? null
      : notUsableNow(found.slot, sentenceOf(block), textOf(foreignGateFix(view, look, block)));
  };
  return { ...result, slots: result.slots.map((found) => blocked(found) ?? found) };
}

/** Prints each step on standard error, and again now and then while it lasts. */
function drillProgress(terminal: Pick<Terminal, 'err'>): {
  readonly show: DrillRequest['onProgress'];
  readonly end: () => void;
} {
  let current = { step: '', done: '', ageMs: 0 };
  const timer = setInterval(() => {
    const { step, done, ageMs } = current;
    current.ageMs += tickMs;
    if (step !== '' && isLineDue(ageMs, current.ageMs))
      terminal.err(printable(`${step}: ${done}${duration(current.ageMs)} so far`));
  }, tickMs);
  return {
    show: (step, amount) => {
      if (step !== current.step) {
        current = { step, done: '', ageMs: 0 };
        terminal.err(printable(`${step}...`));
      }
      if (amount !== undefined) current.done = `${sizeText(amount.doneBytes)} of ${sizeText(amount.totalBytes)}, `;
    },
    end: () => clearInterval(timer),
  };
}
