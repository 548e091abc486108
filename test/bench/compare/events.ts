// One run of an event in the network lab.

import { setTimeout as delay } from 'node:timers/promises';
import { round } from '../../support/figures/statistics.ts';
import type { Lab } from '../../support/network/lab.ts';
import type { LabOptions } from '../../support/network/options.ts';
import { electionFigure, rejoinFigure, scenarioOf } from '../../support/network/scenarios.ts';
import { runTrial, type Outcome, type Trial } from '../../support/network/trial.ts';
import type { Contender } from './contenders.ts';
import type { Measured } from './results.ts';
import type { EventRow } from './rows.ts';
import { pace, rowFigures } from './workload.ts';

export function labOptionsOf(
  agent: LabOptions['agent'],
  dcs: Contender['dcs'],
  { layout }: EventRow,
  major: number,
): Partial<LabOptions> {
  return { agent, dcs, layout, major, pace, synchronous: true, consumers: ['direct'], maxReplicationSlots: 20 };
}

/** The cluster becomes healthy at a fixed point of the agents' cycle, and the fault must not always hit that point. */
function randomPhaseMs({ options }: Lab): number {
  const isSlowLoop = options.agent === 'patroni' && options.dcs['loop_wait'] === undefined;
  return Math.random() * (isSlowLoop ? 10_000 : 2_000);
}

/** Throws if the event or the recovery from it fails, or if they take longer than `limitSeconds`. */
export async function measureEvent(lab: Lab, row: EventRow, limitSeconds: number): Promise<Measured> {
  const scenario = scenarioOf(row.scenario);
  const repeated = (): number => lab.consumers.get('direct')!.repeated!();
  let repeatedBefore = 0;
  let stage = 'no healthy cluster';
  const failed = new AbortController();
  const play = async (trial: Trial): Promise<void> => {
    await delay(randomPhaseMs(lab));
    repeatedBefore = repeated();
    stage = 'no end of the event';
    await scenario.play(trial).catch((error: unknown) => failed.abort(error));
    stage = 'no healthy cluster after the event';
  };
  const giveUp = async (): Promise<never> => {
    await delay(limitSeconds * 1_000, undefined, { signal: failed.signal, ref: false }).catch(() => undefined);
    failed.signal.throwIfAborted();
    throw new Error(`${stage} within ${limitSeconds} s`);
  };
  // The budgets of the scenarios do not apply: a slow run is a figure.
  const outcome = await Promise.race([runTrial(lab, row.name, { ...scenario, play }, limitSeconds), giveUp()]);
  return measuredIn(outcome, repeated() - repeatedBefore);
}

function measuredIn({ figures, table, primaries, verdict, failures, logs }: Outcome, repeated: number): Measured {
  if (table === null) throw new Error("the primary's rows could not be read");
  const seconds = (name: string): number[] => (figures[name] === undefined ? [] : [round(figures[name], 3)]);
  return {
    figures: {
      withoutWrites: seconds('s without writes'),
      election: seconds(electionFigure),
      rejoin: seconds(rejoinFigure),
      ...rowFigures(table, repeated),
      failovers: [primaries.length > 1 ? 1 : 0],
      twoPrimaries: [verdict.oneWritable.result === 'failed' ? 1 : 0],
    },
    ...(logs === null ? {} : { findings: failures, logs }),
  };
}
