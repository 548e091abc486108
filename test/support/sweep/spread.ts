// Which states run on which major and at which pace. A hash of the seed and the name decides, so a new state does not move the others.

import { createHash } from 'node:crypto';
import process from 'node:process';
import { groupOf, type Pace, type State, type Trial } from './state.ts';

/** The likeliest false greens come first: the central states, then the others, each by this rank. */
const ranks: Readonly<Record<string, number>> = {
  control: 0,
  disk: 1,
  plugin: 1,
  start: 1,
  hba: 1,
  role: 1,
  harmless: 1,
  file: 2,
  setting: 2,
  tuning: 3,
};

const seed = Number(process.env['SLOTKEEPER_TEST_SEED'] || 1);

/** All of that group would add an hour. */
const tuningStates = 40;

export function hashOf(text: string): number {
  return createHash('sha256').update(text).digest().readUInt32BE();
}

/** Every state of each major, at both paces. */
export function allTrials(states: ReadonlyMap<number, readonly State[]>): readonly Trial[] {
  const trials = [...states].flatMap(([major, ofMajor]) =>
    ofMajor.flatMap((state) =>
      pacesOf(state).map((pace) => ({ name: `${state.name}@${major}-${pace}`, state, major, pace })),
    ),
  );
  const rank = ({ state }: Trial): number => ranks[groupOf(state)]! + (state.isCentral === true ? 0 : 10);
  return shuffled(trials).toSorted((a, b) => rank(a) - rank(b));
}

function pacesOf({ needsMovingConsumer }: State): readonly Pace[] {
  return needsMovingConsumer === true ? ['moving'] : ['moving', 'idle'];
}

/** Every trial of a central state, and one of each other state. */
function spread(all: readonly Trial[]): readonly Trial[] {
  return all.filter(
    (trial) => trial.state.isCentral === true || trial === all.find(({ state }) => state.name === trial.state.name),
  );
}

export function fullSweep(all: readonly Trial[]): readonly Trial[] {
  return [...spread(all).filter(({ state }) => groupOf(state) !== 'tuning'), ...sample(all, { tuning: tuningStates })];
}

/** So many trials from each group. */
export function sample(all: readonly Trial[], counts: Readonly<Record<string, number>>): readonly Trial[] {
  const trials = shuffled(spread(all));
  return Object.entries(counts).flatMap(([group, count]) =>
    trials.filter(({ state }) => groupOf(state) === group).slice(0, count),
  );
}

/** The usual trials of the states whose names contain a match, and any other whose whole name matches. */
export function named(all: readonly Trial[], pattern: string): readonly Trial[] {
  const usual = new Set(spread(all));
  const [part, whole] = [new RegExp(pattern), new RegExp(`^(?:${pattern})$`)];
  return all.filter((trial) => (usual.has(trial) ? part : whole).test(trial.name));
}

function shuffled(trials: readonly Trial[]): readonly Trial[] {
  return trials.toSorted((a, b) => hashOf(`${seed} ${a.name}`) - hashOf(`${seed} ${b.name}`));
}
