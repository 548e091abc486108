import { agentOf } from '../../suites/upgrade/agent-of.ts';
import { eventually } from '../eventually.ts';
import { releases } from '../released/recording.ts';
import { untilHealthy } from './health.ts';
import type { Member } from './hosts.ts';
import { Lab } from './lab.ts';
import type { LabOptions } from './options.ts';
import { actionNames, planOf, type Action, type Mode } from './random-plan.ts';
import { describePromises, promisesOf } from './random-promises.ts';
import { playRound } from './random-round.ts';
import { runTrial, type Trial } from './trial.ts';

export interface RandomRun {
  readonly firstSeed: number;
  /** No round starts after this time. Null runs the first seed alone, to its end. */
  readonly minutes: number | null;
  /** By default each seed chooses. */
  readonly mode?: Mode | undefined;
  /** A busy machine needs a longer lease than the default's. */
  readonly ttl: number;
  readonly roundsPerSeed: number;
  /** See `LabOptions`. By default the cluster is not busy. */
  readonly walRate?: number | undefined;
  readonly slackSeconds: number;
  readonly print: (line: string) => void;
}

export interface Played {
  readonly action: Action;
  /** False if it was refused, or failed. */
  readonly isDone: boolean;
}

export interface RandomResult {
  /** One for each round that was judged. */
  readonly played: readonly Played[];
  /** How many backups were restored and compared. */
  readonly restores: number;
  readonly findings: readonly string[];
}

/** Each seed gets a new lab. A finding ends its seed and keeps the logs; the run continues with the next seed. */
export async function runRandom(run: RandomRun): Promise<RandomResult> {
  const fromMs = performance.now();
  const elapsedMinutes = (): number => (performance.now() - fromMs) / 60_000;
  const hasTime = (): boolean => run.minutes === null || elapsedMinutes() < run.minutes;
  const results: RandomResult[] = [];
  // Three labs in a row without a round mean that the machine lacks something.
  const isFutile = (): boolean => results.length >= 3 && results.slice(-3).every(({ played }) => played.length === 0);
  do {
    const result = await runSeed(run.firstSeed + results.length, run, hasTime);
    for (const finding of result.findings) run.print(`FINDING ${finding}`);
    results.push(result);
  } while (run.minutes !== null && hasTime() && !isFutile());
  const played = results.flatMap((result) => result.played);
  const restores = results.reduce((sum, result) => sum + result.restores, 0);
  const findings = results.flatMap((result) => result.findings);
  const seeds = `seeds ${run.firstSeed} to ${run.firstSeed + results.length - 1}`;
  run.print(
    [
      `Summary: ${seeds}, ${elapsedMinutes().toFixed(1)} minutes, rounds: ${played.length}, restores: ${restores}, findings: ${findings.length}`,
      `Actions carried out, of those tried: ${describePlayed(played)}`,
      ...findings,
    ].join('\n'),
  );
  return { played, restores, findings };
}

export function describePlayed(played: readonly Played[]): string {
  const counts = actionNames.map((name) => {
    const tried = played.filter(({ action }) => action === name);
    return `${name} ${tried.filter(({ isDone }) => isDone).length}/${tried.length}`;
  });
  return counts.join(', ');
}

/** The seed's limit would invalidate every slot that stands still for a minute. This one lasts longer than a round, and bounds the disk use. */
function busyOptions(options: Partial<LabOptions>, walRate: number): Partial<LabOptions> {
  const retainedSeconds = 600;
  return { ...options, walRate, maxSlotWalKeepSize: `${walRate * retainedSeconds}MB` };
}

async function runSeed(
  seed: number,
  { mode, ttl, roundsPerSeed, walRate, slackSeconds, print }: RandomRun,
  hasTime: () => boolean,
): Promise<RandomResult> {
  const plan = planOf(seed, roundsPerSeed, mode);
  const options = walRate === undefined ? plan.options : busyOptions(plan.options, walRate);
  print(`seed ${seed}: ${JSON.stringify(options)}`);
  let lab: Lab | undefined;
  const played: Played[] = [];
  try {
    const release = plan.rounds[0]?.action === 'upgrade' ? { agentBin: await agentOf(releases.at(-1)!) } : {};
    lab = await Lab.start({ ...options, ...release, dcs: { ttl } });
    for (const round of plan.rounds) {
      const name = `seed ${seed} round ${played.length + 1}`;
      const promises = promisesOf(round, lab.options, ttl);
      print(`${name}: ${JSON.stringify(round)}\n  promises: ${describePromises(promises)}`);
      // The fence of the release kills them.
      if (round.action !== 'upgrade') await lab.addNeighbors();
      let isDone = false;
      const play = async (trial: Trial): Promise<void> => {
        isDone = await playRound(trial, round);
      };
      const { summary, failures, gaps, logs } = await runTrial(lab, name, { ...promises, play }, slackSeconds);
      played.push({ action: round.action, isDone });
      print(summary);
      if (lab.busyWriter !== null) print(`${name}: ${Math.round(lab.busyWriter.walBytes / 1e6)} MB of load so far`);
      if (logs !== null)
        return { played, restores: 0, findings: [[`${name}, logs in ${logs}`, ...failures].join('\n  ')] };
      for (const { slot, why } of gaps) print(`${name}: permitted gap in ${slot}: ${why}`);
      // After a gap the consumer would need a new snapshot.
      if (gaps.length > 0 || !hasTime()) break;
    }
    const failures = await finalFailures(lab);
    if (failures.length === 0) {
      print(`seed ${seed}: the restored backup has exactly the primary's rows`);
      return { played, restores: 1, findings: [] };
    }
    const name = `seed ${seed} restore`;
    return {
      played,
      restores: 1,
      findings: [[`${name}, logs in ${await lab.keepLogs(name)}`, ...failures].join('\n  ')],
    };
  } catch (error) {
    const logs = lab === undefined ? '' : `, logs in ${await lab.keepLogs(`seed ${seed}`)}`;
    return { played, restores: 0, findings: [`seed ${seed} was aborted${logs}\n  ${String(error)}`] };
  } finally {
    await lab?.close();
  }
}

/** Without a restore_command, the agent cannot add skipped timelines to this archive, and asks for one. */
async function followArchiveHint(lab: Lab, leader: Member): Promise<void> {
  const isAsked = async (): Promise<boolean> =>
    JSON.stringify(await lab.ask(leader, '/patroni')).includes('requires a restore_command');
  if (!(await isAsked())) return;
  const setting = `postgresql.recovery_conf.restore_command=${JSON.stringify(lab.backup.restoreCommand)}`;
  await lab.command(leader, 'edit-config', '--force', '--quiet', '--set', setting);
  await eventually(async () => !(await isAsked()), { what: 'the archive to be complete', timeoutMs: 120_000 });
}

async function finalFailures(lab: Lab): Promise<string[]> {
  const { leader } = await untilHealthy(lab);
  await followArchiveHint(lab, leader);
  lab.writer.stop();
  // The lock waits for the writer's last transaction.
  await lab.sql(leader, 'LOCK TABLE numbers; REVOKE INSERT ON numbers FROM app');
  const differences = await lab.backup.differencesFrom(leader);
  await lab.checkNeighbors();
  if (lab.busyWriter?.walBytes === 0) lab.fail('the busy writer wrote nothing');
  return [...differences, ...lab.failures];
}
