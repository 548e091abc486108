// The runs of the comparison, in their order.

import { loadavg } from 'node:os';
import { fileURLToPath } from 'node:url';
import type { Sandbox } from '../../sandbox/processes.ts';
import type { Job } from '../../support/figures/jobs.ts';
import { watchLoad } from '../../support/figures/load-average.ts';
import type { Selection, Turn } from '../../support/figures/runner.ts';
import { round } from '../../support/figures/statistics.ts';
import type { Lab } from '../../support/network/lab.ts';
import { requireNamespaces } from '../../support/network/machine.ts';
import type { LabOptions } from '../../support/network/options.ts';
import { busyContenderNames } from './busy/contenders.ts';
import { measureBusy } from './busy/measure.ts';
import { type BusyKind, busyRow } from './busy/rows.ts';
import { comparisonChart } from './chart.ts';
import { contenders } from './contenders.ts';
import { chartName, writeDocs } from './docs.ts';
import { prepareEnvironment } from './environment.ts';
import { labOptionsOf, measureEvent } from './events.ts';
import { measureIdle } from './idle.ts';
import { measureNativeCrash } from './native-crash.ts';
import type { Comparison } from './options.ts';
import { defectsIn, result, type Environment, type Measured, type Result } from './results.ts';
import { eventContenders, eventRows, idleContenders, idleRow, slotContenders, slotRow, type EventRow } from './rows.ts';
import { situationContenderNames } from './situations/contenders.ts';
import { measureSituation } from './situations/measure.ts';
import { situations } from './situations/situations.ts';
import { measureSlots } from './slots.ts';
import { comparisonTable, summaryOf } from './table.ts';

type Cell = Pick<Result, 'row' | 'contender'>;

/** A measurement on loopback, or an event in the network lab. */
type Where =
  ((sandbox: Sandbox) => Promise<Measured>) | { readonly event: EventRow; readonly lab: Partial<LabOptions> };

const nameOf = ({ contender, row }: Cell): string => `${contender} ${row}`;

export function selectionOf(comparison: Comparison): Selection<Result> {
  const { folder, repeat, print } = comparison;
  let environment: Environment | undefined;
  return {
    print,
    nameOf,
    summaryOf,
    store: { folder, repeat, schema: result, reports: { 'table.md': comparisonTable, [chartName]: comparisonChart } },
    turns: turnsOf(comparison, () => environment!),
    prepare: async (jobs) => {
      if (jobs.some(({ lab }) => lab !== null)) await requireNamespaces();
      environment = await prepareEnvironment(comparison);
    },
    conclude: async (results) => {
      print(`the results are in ${folder}\n\n${comparisonTable(results)}`);
      if (comparison.writeDocs) await writeDocs(fileURLToPath(new URL('../../../docs', import.meta.url)), results);
      return defectsIn(results);
    },
  };
}

/** A turn has each event of one contender once, or one run with slots or of a situation, or one idle run of each contender. */
function turnsOf(comparison: Comparison, environment: () => Environment): Turn<Result>[] {
  const { major, longTimeoutSeconds, rows } = comparison;
  const jobOf = (cell: Cell, where: Where): Job<Result> => {
    let meanLoad = loadavg()[0]!;
    const resultOf = (measured: Measured): Result => ({ ...cell, ...measured, meanLoad, environment: environment() });
    const watched = (measure: Promise<Measured>): Promise<Result> => {
      const load = watchLoad();
      return measure.finally(() => (meanLoad = round(load(), 2))).then(resultOf);
    };
    // What follows the first clause names folders and quotes logs, which do not belong in the table.
    const failed = (reason: string, logs: string | null): Result =>
      resultOf({ figures: {}, failure: reason.split(/[;\n]/)[0]!, ...(logs === null ? {} : { logs }) });
    const name = nameOf(cell);
    return typeof where === 'function'
      ? { name, failed, lab: null, measure: (inSandbox) => inSandbox((sandbox) => watched(where(sandbox))) }
      : {
          name,
          failed,
          lab: where.lab,
          measure: (lab: Lab) => watched(measureEvent(lab, where.event, longTimeoutSeconds)),
        };
  };
  /** No contender is always the first, so that a drift of the machine affects all alike. */
  const rotated = <Name extends Cell['contender']>(names: readonly Name[], by: number): Name[] =>
    names
      .filter((name) => comparison.contenders.includes(name))
      .map((_, index, chosen) => chosen[(index + by) % chosen.length]!);
  const events = (round: number): Turn<Result>[] =>
    rotated(eventContenders, round).map((contender) => {
      const { agent, dcs } = contenders[contender];
      const chosen = eventRows.filter((event) => rows.includes(event.name) && event.contenders.includes(contender));
      const crash: Where = (sandbox) => measureNativeCrash(sandbox, major, longTimeoutSeconds * 1_000);
      const jobs = chosen.map((event) =>
        jobOf(
          { row: event.name, contender },
          agent === null ? crash : { event, lab: labOptionsOf(agent, dcs, event, major) },
        ),
      );
      return { jobs, atOnce: 1 };
    });
  const costs = (round: number): Turn<Result>[] => {
    const withSlots = (rows.includes('slots') ? comparison.slots : []).flatMap((slots, index) =>
      rotated(slotContenders, round + index).map((contender) =>
        jobOf({ row: slotRow(slots), contender }, (box) => measureSlots(box, contender, slots, comparison)),
      ),
    );
    const idle = rotated(rows.includes(idleRow) ? idleContenders : [], 0).map((contender) =>
      jobOf({ row: idleRow, contender }, (box) => measureIdle(box, contenders[contender], comparison)),
    );
    // Idle clusters use too little CPU time to disturb each other.
    return [...withSlots.map((job) => ({ jobs: [job], atOnce: 1 })), { jobs: idle, atOnce: idle.length }];
  };
  const played = (round: number): Turn<Result>[] =>
    Object.entries(situations)
      .filter(([row]) => rows.includes(row))
      .flatMap(([row, situation]) =>
        rotated(situationContenderNames, round).map((contender) => ({
          jobs: [jobOf({ row, contender }, (box) => measureSituation(box, contender, situation, comparison))],
          atOnce: 1,
        })),
      );
  const loads = comparison.walRates.flatMap((walRate) => comparison.busySlots.map((slots) => ({ slots, walRate })));
  const busy = (kinds: readonly BusyKind[], round: number): Turn<Result>[] =>
    kinds
      .filter((kind) => rows.includes(kind))
      .flatMap((kind) => loads.map((load) => ({ kind, load })))
      .flatMap(({ kind, load }) =>
        rotated(busyContenderNames, round).map((contender) => {
          const cell = { row: busyRow(kind, load), contender };
          return { jobs: [jobOf(cell, (box) => measureBusy(box, contender, kind, load, comparison))], atOnce: 1 };
        }),
      );
  // The row `busy` begins with the steady phase.
  const phases: BusyKind = rows.includes('busy') ? 'busy' : 'busy-steady';
  const rounds = (length: number, of: typeof events): Turn<Result>[] =>
    Array.from({ length }, (_, at) => of(at)).flat();
  return [
    ...rounds(comparison.runs, events),
    ...rounds(comparison.slotRuns, costs),
    ...rounds(comparison.runs, played),
    ...rounds(comparison.slotRuns, (round) => busy([phases], round)),
    ...rounds(comparison.runs, (round) => busy(['busy-failover', 'busy-switchover'], round)),
  ];
}
