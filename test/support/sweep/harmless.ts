// The oracle for states that break nothing. It is the same for all of them, and has no list of excuses.

import { setTimeout as delay } from 'node:timers/promises';
import { eventually } from '../eventually.ts';
import { failOver } from './failover.ts';
import type { Members, Pair } from './pair.ts';
import type { Result } from './results.ts';
import type { Trial } from './state.ts';
import type { Traffic } from './traffic.ts';
import { readVerdict } from './verdict.ts';

/** The health reports a passing state at once, so it has this long to return to OK. */
const settleMs = 15_000;
const watchedMs = 60_000;
const pollMs = 500;

export async function playHarmless(
  { name, state }: Trial,
  pair: Pair,
  members: Members,
  traffic: Traffic,
): Promise<Result> {
  await eventually(async () => (await alertOf(members)) === null, { what: 'passing checks', timeoutMs: watchedMs });
  let appliedAtMs = Infinity;
  const applying = state.apply(pair).finally(() => (appliedAtMs = performance.now()));
  const [alarm] = await Promise.all([firstAlarm(members, () => performance.now() - appliedAtMs), applying]);
  const verdict = await readVerdict(members);
  const failure = await failOver(members, traffic);
  const details = { said: alarm ?? verdict.text, happened: failure ?? 'every row arrived' };
  if (alarm !== null || !verdict.isGreen) return { name, outcome: 'false alarm', details };
  return { name, outcome: failure === null ? 'rightly green' : 'falsely green', details };
}

async function firstAlarm(members: Members, sinceAppliedMs: () => number): Promise<string | null> {
  while (sinceAppliedMs() < watchedMs) {
    const alarm = (await alertOf(members)) ?? (await badHealthOf(members, sinceAppliedMs() >= settleMs));
    if (alarm !== null) return alarm;
    await delay(pollMs);
  }
  return null;
}

/** As docs/alerts.md tells operators to watch the checks. */
async function alertOf({ standby }: Members): Promise<string | null> {
  const checks = await standby.checks();
  if (checks.length === 0) return 'there are no checks';
  const raised = checks.find(({ Status }) => Status !== 'passing');
  return raised === undefined ? null : `a check is ${raised.Status}: ${raised.Output}`;
}

async function badHealthOf({ standby }: Members, isSettled: boolean): Promise<string | null> {
  const outlook = (await standby.get('/failover-outlook')) as { readonly health: string } | null;
  const health = outlook?.health ?? 'unanswered';
  if (health === 'ok' || (health !== 'critical' && !isSettled)) return null;
  return `the health is ${health}: ${JSON.stringify(outlook)}`;
}
