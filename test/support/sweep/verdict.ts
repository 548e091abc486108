// What the program under test says. Only its commands and its REST API are asked, so that any build can be swept.

import { setTimeout as delay } from 'node:timers/promises';
import type { DrillJson } from '../drill/command.ts';
import { eventually } from '../eventually.ts';
import { documentIn } from './member.ts';
import type { Members } from './pair.ts';

export interface Verdict {
  /** The health is OK, and the slot is ready on the standby. */
  readonly isGreen: boolean;
  readonly text: string;
}

interface StatusJson {
  readonly health: string;
  readonly outlook: { readonly sentence: string };
  readonly problems: readonly { readonly member: string | null; readonly subject: string; readonly found: string }[];
}

interface SlotsJson {
  readonly slots: readonly { readonly slot: string; readonly member: string; readonly verdict: string }[];
  readonly consumers: readonly { readonly connected: boolean }[];
}

const verdictWithinMs = 60_000;
/** Longer than the red that a restart causes. */
const steadyRedMs = 15_000;
const pollMs = 2_000;

/** The health that `status` would print. Polling with the command would cost more CPU than the pair itself. */
async function seemsOk(members: Members): Promise<boolean> {
  const outlook = (await members.standby.get('/failover-outlook')) as { readonly health: string } | null;
  return outlook === null ? (await readVerdict(members)).isGreen : outlook.health === 'ok';
}

export async function readVerdict(members: Members): Promise<Verdict> {
  const ended = await members.standby.run('status', '--json');
  const status = documentIn(ended) as StatusJson | null;
  if (status === null) throw new Error(`slotkeeper status failed: ${ended.output}`);
  const problems = status.problems.map(({ member, subject, found }) => `[${member ?? 'cluster'} ${subject}] ${found}`);
  const text = [`${status.health.toUpperCase()}:`, status.outlook.sentence, ...problems].join(' ');
  if (status.health !== 'ok') return { isGreen: false, text };
  const { name } = members.standby.server;
  const listed = documentIn(await members.standby.run('slots', '--json')) as SlotsJson | null;
  const copy = listed?.slots.find(({ slot, member }) => slot === 'orders' && member === name);
  return { isGreen: copy?.verdict === 'ready', text: `${text} The slot is ${copy?.verdict ?? 'not listed'}.` };
}

/** Waits until the agents have seen the consumer on the primary, and the verdict is green. */
export async function untilGreen(members: Members): Promise<void> {
  const isGreen = async (): Promise<boolean> => {
    const listed = (await members.standby.get('/slots')) as SlotsJson | null;
    const isSeen = listed?.consumers[0]?.connected === true;
    return isSeen && (await seemsOk(members)) && (await readVerdict(members)).isGreen;
  };
  await eventually(isGreen, { what: 'green', timeoutMs: 120_000, intervalMs: 500 }).catch(async (cause: unknown) => {
    throw new Error(`a sound pair is not green with its consumer: ${(await readVerdict(members)).text}`, { cause });
  });
}

/** The verdict after a minute. With `steady_red`, one that has been red for several polls ends the wait. */
export async function settledVerdict(members: Members, until: 'steady_red' | 'deadline'): Promise<Verdict> {
  const deadlineMs = performance.now() + verdictWithinMs;
  let redSinceMs: number | null = null;
  for (;;) {
    const nowMs = performance.now();
    redSinceMs = (await seemsOk(members)) ? null : (redSinceMs ?? nowMs);
    const isSteadyRed = redSinceMs !== null && nowMs - redSinceMs >= steadyRedMs;
    // A red that begins just before the deadline has to last too.
    if (nowMs >= deadlineMs && (redSinceMs === null || isSteadyRed)) return readVerdict(members);
    if (isSteadyRed && until === 'steady_red') {
      const verdict = await readVerdict(members);
      if (!verdict.isGreen) return verdict;
    }
    await delay(pollMs);
  }
}

export interface DrillResult {
  readonly hasFailed: boolean;
  readonly text: string;
}

export async function runDrill({ standby }: Members): Promise<DrillResult> {
  const ended = await standby.run('drill', '--json', '--wait', '1', '--timeout', '60');
  const drill = documentIn(ended) as DrillJson | null;
  if (drill === null) return { hasFailed: false, text: `no result: ${ended.output.split('\n').at(-1)}` };
  const reason = drill.reason ?? drill.slots[0]?.reason ?? null;
  return {
    hasFailed: drill.outcome === 'failed',
    text: reason === null ? drill.outcome : `${drill.outcome}: ${reason}`,
  };
}
