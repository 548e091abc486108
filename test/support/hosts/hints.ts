import { expect } from 'vitest';
import { wordsOfStep } from '../../../src/domain/hints/hint.ts';
import { timeoutMs } from '../cluster-state.ts';
import { eventually } from '../eventually.ts';
import type { Following, PrintedFinding } from '../hints/follow.ts';
import { patiently, type Host } from './hosts.ts';

interface Checkup {
  readonly health: string;
  readonly findings: readonly PrintedFinding[];
}

const healths = ['ok', 'warning', 'critical', 'unknown'];

/**
 * Runs as root the commands that `slotkeeper doctor` prints on this host. The problem must end, and the health must not get worse.
 * The caller checks the rows.
 */
export async function followHintOnHost(
  { name, set }: Host,
  { steps, subject }: Pick<Following, 'steps' | 'subject'>,
): Promise<void> {
  const isIt = (one: PrintedFinding): boolean => one.member === name && one.subject === subject && one.state !== 'ok';
  const until = (what: string, holds: (checkup: Checkup) => boolean): Promise<Checkup> =>
    eventually(
      async () => {
        const checkup = JSON.parse(await set('slotkeeper doctor --json 2>/dev/null || true')) as Checkup;
        if (holds(checkup)) return checkup;
        const wrong = checkup.findings.filter(({ state }) => state !== 'ok');
        throw new Error(wrong.map((one) => `${one.member}: ${one.subject}: ${one.found}`).join('\n'));
      },
      { what, ...patiently, timeoutMs },
    );
  const before = await until(`doctor to report ${subject}`, ({ findings }) => findings.some(isIt));
  const { hint, advice } = before.findings.find(isIt)!;
  expect(hint?.steps).toMatchObject(steps.map((step) => ({ name: step, member: name, user: 'root' })));
  for (const step of hint!.steps) {
    expect(advice).toContain(wordsOfStep(step));
    await set(step.command!);
  }
  await until(
    `${subject} to end, with the health ${before.health} or better`,
    ({ health, findings }) => !findings.some(isIt) && healths.indexOf(health) <= healths.indexOf(before.health),
  );
}
