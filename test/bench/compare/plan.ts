// Which runs a comparison still lacks.

import type { ContenderName } from './contenders.ts';
import type { Comparison } from './options.ts';
import type { Result } from './results.ts';
import { eventRows, slotContenders, slotRow, slowSlotContender, type EventRow } from './rows.ts';

export type Run = {
  readonly row: string;
  readonly contender: ContenderName;
  readonly inParallel: boolean;
} & ({ readonly event: EventRow } | { readonly slots: number });

export interface Plan {
  /** The earlier results that remain. */
  readonly kept: readonly Result[];
  readonly runs: readonly Run[];
}

/** A failed run counts as done; `repeat` discards it together with the other results of the selection. */
export function planOf(comparison: Comparison, earlier: readonly Result[]): Plan {
  const events = eventRows
    .filter(({ name }) => comparison.rows.includes(name))
    .flatMap((event) =>
      [...event.alone, ...event.inParallel].map((contender): Run => ({
        row: event.name,
        contender,
        event,
        inParallel: event.inParallel.includes(contender),
      })),
    );
  const slots = (comparison.rows.includes('slots') ? comparison.slots : []).flatMap((count) =>
    slotContenders.map((contender): Run => ({
      row: slotRow(count),
      contender,
      slots: count,
      inParallel: contender === slowSlotContender,
    })),
  );
  const wanted = (run: Run): number => ('event' in run ? comparison.runs : comparison.slotRuns);
  const selected = [...events, ...slots].filter(
    (run) => comparison.contenders.includes(run.contender) && wanted(run) > 0,
  );
  const isOf = (run: Run, { row, contender }: Result): boolean => run.row === row && run.contender === contender;
  const kept = earlier.filter((one) => !comparison.repeat || !selected.some((run) => isOf(run, one)));
  const runs = selected.flatMap((run) =>
    Array.from({ length: wanted(run) - kept.filter((one) => isOf(run, one)).length }, () => run),
  );
  return { kept, runs };
}
