import { expect, onTestFinished } from 'vitest';
import { Lab } from './lab.ts';
import type { LabOptions } from './options.ts';
import { scenarioOf } from './scenarios.ts';
import { runTrial, type Outcome, type Scenario } from './trial.ts';

/** Tests share their cores with other clusters. */
export const slackSeconds = 20;

/** A lab that closes with the current test. */
export async function labForTest(options: Partial<LabOptions>): Promise<Lab> {
  const lab = await Lab.start(options);
  onTestFinished(() => lab.close());
  return lab;
}

export async function expectPasses(lab: Lab, name: string, scenario: Scenario = scenarioOf(name)): Promise<Outcome> {
  const outcome = await runTrial(lab, name, scenario, slackSeconds);
  console.info(outcome.summary);
  expect(outcome.failures, `logs are in ${String(outcome.logs)}\n${await lab.logTails()}\n`).toEqual([]);
  expect(outcome.verdict.missesRecorded.result).toBe('passed');
  return outcome;
}
