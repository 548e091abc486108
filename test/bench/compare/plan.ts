// Which runs a comparison still lacks, and in which order.

import { contenderNames, type ContenderName } from './contenders.ts';
import type { Comparison } from './options.ts';
import type { Result } from './results.ts';
import { eventRows, idleContenders, idleRow, slotContenders, slotRow, type EventRow } from './rows.ts';

export type Run = { readonly row: string; readonly contender: ContenderName } & (
  | { readonly kind: 'event'; readonly event: EventRow }
  | { readonly kind: 'slots'; readonly slots: number }
  | { readonly kind: 'idle' }
);

export interface Plan {
  /** The earlier results that remain. */
  readonly kept: readonly Result[];
  /** One after the other. A turn has each event of one contender once, or one run with slots, or one idle run of each contender. */
  readonly turns: readonly (readonly Run[])[];
}

/** A failed run counts as done; `repeat` discards it together with the other results of the selection. */
export function planOf(comparison: Comparison, earlier: readonly Result[]): Plan {
  const isOf = (run: Run, { row, contender }: Result): boolean => run.row === row && run.contender === contender;
  const isSelected = (run: Run): boolean =>
    comparison.contenders.includes(run.contender) && comparison.rows.includes(run.kind === 'slots' ? 'slots' : run.row);
  const rounds = [
    ...Array.from({ length: comparison.runs }, (_, round) => ({ round, turns: eventTurns(round) })),
    ...Array.from({ length: comparison.slotRuns }, (_, round) => ({
      round,
      turns: costTurns(round, comparison.slots),
    })),
  ];
  const selected = rounds.flatMap(({ turns }) => turns.flat()).filter(isSelected);
  const kept = earlier.filter((one) => !comparison.repeat || !selected.some((run) => isOf(run, one)));
  const turns = rounds.flatMap(({ round, turns }) =>
    turns.map((runs) => runs.filter((run) => isSelected(run) && kept.filter((one) => isOf(run, one)).length <= round)),
  );
  return { kept, turns: turns.filter((runs) => runs.length > 0) };
}

function eventTurns(round: number): Run[][] {
  return rotated(contenderNames, round).map((contender) =>
    eventRows
      .filter(({ contenders }) => contenders.includes(contender))
      .map((event) => ({ kind: 'event', row: event.name, contender, event })),
  );
}

function costTurns(round: number, counts: readonly number[]): Run[][] {
  const withSlots = counts.flatMap((slots, index) =>
    rotated(slotContenders, round + index).map((contender): Run[] => [
      { kind: 'slots', row: slotRow(slots), contender, slots },
    ]),
  );
  return [...withSlots, idleContenders.map((contender) => ({ kind: 'idle', row: idleRow, contender }))];
}

/** No contender is always the first, so that a drift of the machine affects all alike. */
function rotated(names: readonly ContenderName[], by: number): ContenderName[] {
  return names.map((_, index) => names[(index + by) % names.length]!);
}
