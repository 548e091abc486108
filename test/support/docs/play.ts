import { expect } from 'vitest';
import { eventually } from '../eventually.ts';
import type { Host } from '../hosts/hosts.ts';
import { missingIn, stepsOf, type Step } from './page.ts';
import { answers } from '../hosts/replication.ts';
import { whyNotAnAnswer, whyNotRun, wordsFor } from './not-run.ts';

/** What a page lets people do on each host; the rest is typed on the first one. */
const everywhere = /^apt install|^slotkeeper init$|^systemctl .*\bslotkeeper$/;
/** Their answers change while the cluster does what was asked for. */
const isLook = /^slotkeeper (?:list|slots|status|topology|doctor)\b/;
/** They go on until somebody has seen enough. */
const isEndless = /^slotkeeper (?:list .*-[wW]|connect|agent(?!.*--validate-config))\b/;

/** Types every command of a page in its order. Fails where one fails, or where its answer is not what the page shows. */
export async function play(page: string, hosts: readonly Host[]): Promise<void> {
  const typed = new Set<string>();
  for (const step of stepsOf(page)) {
    const isAgain = typed.has(step.command) && step.shown.length === 0;
    if (isAgain || whyNotRun(step.command) !== undefined) continue;
    typed.add(step.command);
    const [first, ...others] = hosts;
    // A page may pause more than once.
    if (step.command.startsWith('slotkeeper pause')) await first?.type('slotkeeper resume');
    if (first !== undefined) await take(step, page, first);
    // A page shows what the first one says.
    if (everywhere.test(step.command)) for (const host of others) await take({ ...step, shown: [] }, page, host);
  }
}

async function take(step: Step, page: string, host: Host): Promise<void> {
  const command = wordsFor(step.command);
  const shown = whyNotAnAnswer(step.shown) === undefined ? step.shown : [];
  const where = `${page}: ${host.name}: ${command}`;
  // The README has declared a slot by its own key.
  const refusal = command.includes('--downgrade-to') ? /does not read\s+config\/slots\/audit/ : null;
  const once = async (): Promise<true> => {
    const { text, code } = await host.type(isEndless.test(command) ? `timeout 3 ${command}` : command, answers);
    expect({ missing: missingIn(text, shown), text }, where).toEqual({ missing: [], text });
    expect({ code, text }, where).toEqual({ code: isEndless.test(command) ? 124 : refusal === null ? 0 : 1, text });
    if (refusal !== null) expect(text, where).toMatch(refusal);
    return true;
  };
  await (isLook.test(command) ? eventually(once, { what: where, timeoutMs: 60_000, intervalMs: 500 }) : once());
}
