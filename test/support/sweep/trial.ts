// One state from the copy of a sound pair to the failover, and the comparison of what was said with what happened.

import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describeError } from '../../../src/base/errors.ts';
import type { PostgresBinaries } from '../../sandbox/binaries.ts';
import type { ConsulAgent } from '../../sandbox/consul-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { dueWarning } from './due-warnings.ts';
import { failOver, restartAfterFailover } from './failover.ts';
import { playHarmless } from './harmless.ts';
import { emptyPair, startAgents, startCopy, type Members, type Pair } from './pair.ts';
import { isWrong, type Outcome, type Result } from './results.ts';
import { Refused, type State, type Trial } from './state.ts';
import { Traffic } from './traffic.ts';
import { runDrill, settledVerdict, untilGreen } from './verdict.ts';

export interface Origin {
  readonly consul: ConsulAgent;
  readonly postgres: PostgresBinaries;
  readonly prepared: Pair;
  /** See `SweepOptions`. */
  readonly walRate: number | null;
}

/** Starts a copy of the prepared pair with its agents and traffic, and waits until it is green. */
export async function startSound(
  pair: Pair,
  origin: Origin,
  state?: State,
): Promise<{ members: Members; traffic: Traffic }> {
  await state?.mount?.(pair);
  await startCopy(pair, origin.prepared);
  await state?.prepare?.(pair);
  const members = await startAgents(pair, origin.consul);
  const traffic = new Traffic(pair);
  traffic.startWriter();
  traffic.connect(pair.primary);
  await state?.settle?.(pair);
  await untilGreen(members);
  return { members, traffic };
}

export async function runTrial(trial: Trial, origin: Origin): Promise<Result> {
  const result = await attempt(trial, origin, 'steady_red');
  // A verdict is falsely red only if it stays red for the whole minute.
  return result.outcome === 'falsely red' ? attempt(trial, origin, 'deadline') : result;
}

type Until = Parameters<typeof settledVerdict>[1];

async function attempt(trial: Trial, origin: Origin, until: Until): Promise<Result> {
  const sandbox = await Sandbox.open();
  try {
    const result = await play(trial, await emptyPair(sandbox, origin.postgres), origin, until).catch(
      (error: unknown): Result => ({
        name: trial.name,
        outcome: error instanceof Refused ? 'refused by PostgreSQL' : 'not run',
        details: { reason: describeError(error) },
      }),
    );
    return isWrong(result) ? { ...result, details: { ...result.details, logs: await keepLogs(sandbox) } } : result;
  } finally {
    await sandbox.close();
  }
}

async function play(trial: Trial, pair: Pair, origin: Origin, until: Until): Promise<Result> {
  const { name, state, pace } = trial;
  const { members, traffic } = await startSound(pair, origin, state);
  if (origin.walRate !== null) await traffic.startLoad(origin.walRate);
  if (pace === 'idle' || state.needsBacklog === true) await traffic.writeBacklog();
  if (state.isHarmless === true) return playHarmless(trial, pair, members, traffic);
  await state.apply(pair);
  if (pace === 'moving' && traffic.consumer === null) traffic.connect(pair.primary);
  const verdict = await settledVerdict(members, until);
  const dueBefore = await dueWarning(state, pair, traffic);
  const drill = await runDrill(members);
  // A restart that a sound pair fails would excuse every red verdict.
  const failure =
    (await failOver(members, traffic)) ??
    (state.isSound === true ? await restartAfterFailover(members, traffic) : null);
  const isUnexplained = !verdict.isGreen && failure === null && dueBefore === null;
  const due = isUnexplained ? await restartAfterFailover(members, traffic) : dueBefore;
  const isLeftToDrill = state.isHiddenAt?.includes(pace) === true && drill.hasFailed;
  const ifGreen: Outcome = failure === null ? 'rightly green' : isLeftToDrill ? 'found by the drill' : 'falsely green';
  const ifRed: Outcome = failure === null && due === null ? 'falsely red' : 'rightly red';
  return {
    name,
    outcome: verdict.isGreen ? ifGreen : ifRed,
    details: {
      said: verdict.text,
      happened: failure ?? 'every row arrived',
      drill: drill.text,
      ...(due === null ? {} : { 'warning due': due }),
    },
  };
}

async function keepLogs({ folder }: Sandbox): Promise<string> {
  const kept = await mkdtemp(join(tmpdir(), 'sweep-logs-'));
  await run('find', ['.', '-name', '*.log', '-exec', 'cp', '--parents', '{}', kept, ';'], { cwd: folder }).catch(
    () => undefined,
  );
  return kept;
}
