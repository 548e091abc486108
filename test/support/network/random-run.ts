import { Lab } from './lab.ts';
import { type Mode, planOf } from './random-plan.ts';
import { scenarioOfRound } from './random-round.ts';
import { runTrial } from './trial.ts';

export interface RandomRun {
  readonly firstSeed: number;
  /** No round starts after this time. Null runs the first seed alone, to its end. */
  readonly minutes: number | null;
  /** By default each seed chooses. */
  readonly mode?: Mode | undefined;
  readonly roundsPerSeed: number;
  readonly slackSeconds: number;
  readonly print: (line: string) => void;
}

export interface RandomResult {
  /** How many were judged. */
  readonly rounds: number;
  readonly findings: readonly string[];
}

/** Each seed gets a new lab. A finding ends its seed and keeps the logs; the run continues with the next seed. */
export async function runRandom(run: RandomRun): Promise<RandomResult> {
  const fromMs = performance.now();
  const elapsedMinutes = (): number => (performance.now() - fromMs) / 60_000;
  const hasTime = (): boolean => run.minutes === null || elapsedMinutes() < run.minutes;
  const results: RandomResult[] = [];
  // Three labs in a row without a round mean that the machine lacks something.
  const isFutile = (): boolean => results.length >= 3 && results.slice(-3).every(({ rounds }) => rounds === 0);
  do {
    const result = await runSeed(run.firstSeed + results.length, run, hasTime);
    for (const finding of result.findings) run.print(`FINDING ${finding}`);
    results.push(result);
  } while (run.minutes !== null && hasTime() && !isFutile());
  const rounds = results.reduce((sum, result) => sum + result.rounds, 0);
  const findings = results.flatMap((result) => result.findings);
  const seeds = `seeds ${run.firstSeed} to ${run.firstSeed + results.length - 1}`;
  run.print(
    [
      `Summary: ${seeds}, ${elapsedMinutes().toFixed(1)} minutes, rounds: ${rounds}, findings: ${findings.length}`,
      ...findings,
    ].join('\n'),
  );
  return { rounds, findings };
}

async function runSeed(
  seed: number,
  { mode, roundsPerSeed, slackSeconds, print }: RandomRun,
  hasTime: () => boolean,
): Promise<RandomResult> {
  const plan = planOf(seed, roundsPerSeed, mode);
  print(`seed ${seed}: ${JSON.stringify(plan.options)}`);
  let lab: Lab | undefined;
  let rounds = 0;
  try {
    lab = await Lab.start(plan.options);
    for (const round of plan.rounds) {
      const name = `seed ${seed} round ${rounds + 1}`;
      print(`${name}: ${JSON.stringify(round)}`);
      const { summary, failures, gaps, logs } = await runTrial(
        lab,
        name,
        scenarioOfRound(round, lab.options),
        slackSeconds,
      );
      rounds += 1;
      print(summary);
      if (logs !== null) return { rounds, findings: [[`${name}, logs in ${logs}`, ...failures].join('\n  ')] };
      for (const { slot, why } of gaps) print(`${name}: permitted gap in ${slot}: ${why}`);
      // After a gap the consumer would need a new snapshot.
      if (gaps.length > 0 || !hasTime()) break;
    }
    return { rounds, findings: [] };
  } catch (error) {
    const logs = lab === undefined ? '' : `, logs in ${await lab.keepLogs(`seed ${seed}`)}`;
    return { rounds, findings: [`seed ${seed} was aborted${logs}\n  ${String(error)}`] };
  } finally {
    await lab?.close();
  }
}
