// Follows a hint as it is printed. test/unit/hints.test.ts reads `steps`, `subject` and `runbook.code` from the calls, so write
// those as literals.

import { execFile } from 'node:child_process';
import process from 'node:process';
import { expect } from 'vitest';
import { assess, type ClusterHealth } from '../../../src/cluster/assessment.ts';
import { unacknowledgedLosses } from '../../../src/cluster/losses.ts';
import { doctor } from '../../../src/commands/doctor/doctor.ts';
import { type Hint, type Step, stepsOf, wordsOfStep } from '../../../src/domain/hints/hint.ts';
import { example, type StepName } from '../../../src/domain/hints/steps.ts';
import { actionOf } from '../../../src/domain/runbook/entry.ts';
import { entryOf } from '../../../src/report/manual/runbook.ts';
import { type SandboxCluster, type SandboxMember, slotkeeperScript } from '../../sandbox/cluster.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { timeoutMs } from '../cluster-state.ts';
import { eventually } from '../eventually.ts';
import { commandsIn, typeOn } from '../typed-fix.ts';
import { agentKeys } from '../verdict/reports.ts';
import { expectRowsKept, markRow, onlyPrimary, runningPrimaries } from './rows.ts';

export type Cluster = SandboxCluster & { readonly sandbox: Sandbox };

export interface PrintedFinding {
  readonly member: string | null;
  readonly subject: string;
  readonly state: string;
  readonly found: string;
  readonly advice: string | null;
  readonly hint?: Hint;
}

export interface Following {
  /** The steps to take. They are taken in the order of the hint, and each must be in it. */
  readonly steps: readonly StepName[];
  /** The member on whose host `doctor` runs. */
  readonly at: string;
  /** The subject of the finding, which for a problem is its code. */
  readonly subject: string;
  /** Tells findings of one subject apart. */
  readonly found?: RegExp;
  /** Takes the steps from this code's runbook entry instead, with these values for its placeholders. */
  readonly runbook?: { readonly code: string; readonly values: Readonly<Record<string, string>> };
  /** What the words of the hint ask for before its first step. */
  readonly first?: (advice: string) => Promise<unknown>;
  /** What they ask for after its last step. */
  readonly afterwards?: () => Promise<unknown>;
  /** Replaces the usual way to take a step, such as one without a command. */
  readonly take?: Partial<Readonly<Record<StepName, (step: Step) => Promise<unknown>>>>;
}

const never = new AbortController().signal;
const ranks: Readonly<Record<ClusterHealth, number>> = { ok: 0, warning: 1, critical: 2, unknown: 3 };

/** What `slotkeeper doctor --json` finds wrong, or notes. */
export async function findingsOn({ agent: { configFile } }: SandboxMember): Promise<readonly PrintedFinding[]> {
  const lines: string[] = [];
  const terminal = {
    out: (line: string) => lines.push(line),
    err: () => undefined,
    columns: null,
    colour: false,
    env: {},
    onHangup: () => undefined,
    stop: never,
    readInput: () => Promise.resolve(''),
    confirm: null,
  };
  await doctor({ configFile, ha: null, json: true }, terminal);
  const { findings } = JSON.parse(lines.join('\n')) as { readonly findings: readonly PrintedFinding[] };
  return findings.filter(({ state, advice }) => state !== 'ok' || advice !== null);
}

function untilFindings<Result>(
  member: SandboxMember,
  what: string,
  result: (findings: readonly PrintedFinding[]) => Result | false | undefined,
): Promise<Result> {
  return eventually(
    async () => {
      const findings = await findingsOn(member);
      const found = result(findings);
      if (found !== false && found !== undefined) return found;
      throw new Error(findings.map((one) => `${one.member}: ${one.subject}: ${one.found} => ${one.advice}`).join('\n'));
    },
    { what, timeoutMs, intervalMs: 500 },
  );
}

export function untilFinding(member: SandboxMember, subject: string): Promise<PrintedFinding> {
  return untilFindings(member, `doctor to report ${subject}`, (all) => all.find((one) => one.subject === subject));
}

/** The problem must end, the health must not get worse, and no row may be lost. */
export async function followHint(cluster: Cluster, following: Following): Promise<void> {
  const { steps, at, subject, found = /./, runbook } = following;
  const member = cluster.member(at);
  const isIt = (finding: PrintedFinding): boolean => finding.subject === subject && found.test(finding.found);
  const hasSteps = (all: readonly Step[]): boolean => steps.every((name) => all.some((one) => one.name === name));
  const { advice, hint } = await untilFindings(member, `doctor to report ${subject} with ${steps.join(', ')}`, (all) =>
    all.find((one) => isIt(one) && (runbook !== undefined || hasSteps(one.hint?.steps ?? []))),
  );
  const offered = runbook === undefined ? (hint?.steps ?? []) : fromRunbook(runbook);
  const chosen = offered.filter(({ name }) => steps.includes(name as StepName));
  expect(hasSteps(chosen)).toBe(true);
  for (const one of runbook === undefined ? chosen : []) expectPrinted(advice ?? '', one);

  const untilOver = (): Promise<unknown> => untilFindings(member, `${subject} to end`, (all) => !all.some(isIt));
  await withoutHarm(cluster, async () => {
    await following.first?.(advice ?? '');
    for (const one of chosen) await (following.take?.[one.name as StepName]?.(one) ?? takeStep(cluster, member, one));
    await following.afterwards?.();
    await untilOver();
    if (steps.includes('recreateSlot') || steps.includes('recreateUnknownSlot'))
      await acknowledgeLosses(cluster, member);
  });
  // A member that is restarting reports nothing.
  await untilOver();
}

/** The last step after `recreate-slot`, which prints it. */
async function acknowledgeLosses(cluster: Cluster, member: SandboxMember): Promise<void> {
  const newest = unacknowledgedLosses(await agentKeys(cluster)).at(-1);
  if (newest !== undefined) await typeOn(cluster.sandbox, member, `slotkeeper acknowledge-loss ${newest.id}`);
}

export interface FollowingOutput extends Pick<Following, 'steps' | 'at'> {
  /** The arguments of the `slotkeeper` command that prints the hint. */
  readonly printedBy: readonly string[];
  /** Resolves when the problem has ended. */
  readonly untilOver: () => Promise<unknown>;
}

/** The same for a hint in the output of another command than `doctor`. Its steps must need no particular host. */
export async function followHintInOutput(cluster: Cluster, following: FollowingOutput): Promise<void> {
  const member = cluster.member(following.at);
  const { stdout, stderr } = await outputOf(member, following.printedBy);
  const printed = stdout + stderr;
  const chosen = following.steps.flatMap((name) =>
    example[name]().steps.map((one): Step => {
      const [start = ''] = one.command?.split(/'?</) ?? [];
      const command = commandsIn(printed).find((text) => text.startsWith(start));
      if (command === undefined || one.on !== 'any') throw new Error(`${name} is not in this output:\n${printed}`);
      return { ...one, command };
    }),
  );
  for (const one of chosen) expectPrinted(printed, one);
  await withoutHarm(cluster, async () => {
    for (const one of chosen) await takeStep(cluster, member, one);
    await following.untilOver();
  });
}

/** What a `slotkeeper` command prints, whatever its exit status. */
export function outputOf(
  { agent }: SandboxMember,
  args: readonly string[],
): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const words = [slotkeeperScript(), ...args, '--config', agent.configFile];
  return new Promise((resolve) => {
    execFile(process.execPath, words, { timeout: timeoutMs }, (_, stdout, stderr) => resolve({ stdout, stderr }));
  });
}

async function withoutHarm(cluster: Cluster, follow: () => Promise<void>): Promise<void> {
  const health = async (): Promise<ClusterHealth> => assess(await agentKeys(cluster)).health;
  const before = await health();
  if ((await runningPrimaries(cluster)).length === 1 && (await acceptsCommits(cluster))) await markRow(cluster);
  await follow();
  await eventually(async () => ranks[await health()] <= ranks[before], { what: `the health ${before}`, timeoutMs });
  await expectRowsKept(cluster);
}

/** What the test runs is what a person reads. */
function expectPrinted(advice: string, step: Step): void {
  const words = step.command === null ? step.member : wordsOfStep(step).replace(/^run /, '');
  for (const part of [words, step.risk]) expect(advice).toContain(part ?? '');
}

async function acceptsCommits(cluster: Cluster): Promise<boolean> {
  const { server } = await onlyPrimary(cluster);
  const [row] = await server.query<{ accepts: boolean }>(
    `select current_setting('synchronous_standby_names') = '' or exists (select from pg_stat_replication where sync_state in ('sync', 'quorum')) as accepts`,
  );
  return row?.accepts === true;
}

function fromRunbook({ code, values }: NonNullable<Following['runbook']>): readonly Step[] {
  const filled = (text: string | null): string | null =>
    text?.replaceAll(/<(\w+)>/g, (placeholder, name: string) => values[name] ?? placeholder) ?? null;
  const all = stepsOf(actionOf(entryOf(code)!));
  return all
    .filter((one, at) => all.findIndex(({ name }) => name === one.name) === at)
    .map((one) => ({
      ...one,
      command: filled(one.command),
      member: filled(one.member),
      database: filled(one.database),
    }));
}

/** Takes a step on its host and as its user. `reader`: the member on whose host the hint was read. */
export async function takeStep(cluster: Cluster, reader: SandboxMember, step: Step): Promise<void> {
  const { name, command, on, member, user, database } = step;
  if (on === 'subscriber') throw new Error(`${name} needs \`take\`: it runs outside the cluster`);
  const host = on === 'primary' ? await onlyPrimary(cluster) : member === null ? reader : cluster.member(member);
  if (command !== null) return typeOn(cluster.sandbox, host, command, { user, database });
  const { server } = host;
  if (name === 'stopPrimary' || name === 'restartServer') await server.stop();
  if (name === 'startStandby' || name === 'startPrimary' || name === 'restartServer') await server.start();
  else if (name !== 'stopPrimary') throw new Error(`${name} needs \`take\`: it has no command`);
}
