import { mostSlots } from '../../../src/domain/slot-limit.ts';
import { nativeSince } from '../../../src/slots/view/method.ts';
import { busyWalRate } from '../../support/busy-writer.ts';
import { commandLine, integer } from '../../support/figures/command-line.ts';
import { type AnyContenderName, allContenderNames } from './contenders.ts';
import { rowNames } from './rows.ts';

export interface Comparison {
  readonly folder: string;
  readonly contenders: readonly AnyContenderName[];
  readonly rows: readonly string[];
  readonly slots: readonly number[];
  readonly runs: number;
  readonly slotRuns: number;
  readonly seconds: number;
  /** When the cost is measured again; 0 = never. */
  readonly lateMinutes: number;
  /** For one advance or one new slot. */
  readonly timeoutSeconds: number;
  /** For a setup, a warm-up, or an event with its recovery. */
  readonly longTimeoutSeconds: number;
  readonly busySlots: readonly number[];
  /** MB of WAL per second; 0 = unthrottled. */
  readonly walRates: readonly number[];
  /** The length of a phase, and of the load before an event. */
  readonly busySeconds: number;
  /** The commit or the built checkout of the contenders `earlier-…`; null = they do not run. */
  readonly earlier: string | null;
  readonly major: number;
  readonly repeat: boolean;
  readonly writeDocs: boolean;
  /** The command line for the report, without the name of the folder. */
  readonly command: string;
  readonly print: (line: string) => void;
}

function slotCounts(option: string, counts: readonly number[]): number[] {
  if (counts.some((count) => !Number.isInteger(count) || count < 1 || count > mostSlots))
    throw new Error(`--${option} must list integers from 1 to ${mostSlots}`);
  return [...new Set(counts)];
}

function walRatesOf(rates: readonly number[]): number[] {
  if (rates.some((rate) => !Number.isSafeInteger(rate) || rate < 0))
    throw new Error('--wal-rates must list integers of at least 0');
  return [...new Set(rates)];
}

/** Throws for invalid arguments. */
export function comparisonOf(args: readonly string[], print: Comparison['print']): Comparison {
  const list = { array: true, requiresArg: true } as const;
  const parsed = commandLine('compare', args)
    .usage('$0 FOLDER [options]\n\nCompare slotkeeper with Patroni and native slot synchronization.')
    .epilog('An earlier run in FOLDER is continued. development/benchmarks.md describes the method.')
    .options({
      contenders: { ...list, choices: allContenderNames, describe: 'Only these contenders' },
      rows: { ...list, choices: rowNames, describe: 'Only these rows' },
      slots: {
        ...list,
        type: 'number',
        default: [1, 100, 1_000],
        coerce: (counts: readonly number[]) => slotCounts('slots', counts),
        describe: 'Numbers of slots',
      },
      runs: { ...integer('runs', 'Runs of each event and situation', 0), default: 3 },
      'slot-runs': {
        ...integer('slot-runs', 'Runs with each number of slots, idle runs, and runs of the busy phases', 0),
        default: 1,
      },
      seconds: { ...integer('seconds', 'How long lag and cost are measured, and a standby is down', 4), default: 60 },
      'late-minutes': { ...integer('late-minutes', 'When the cost is measured again; 0 for never', 0), default: 10 },
      timeout: {
        ...integer('timeout', 'Seconds to wait for a copy; a setup or an event gets four times as long'),
        default: 60,
      },
      'busy-slots': {
        ...list,
        type: 'number',
        default: [10],
        coerce: (counts: readonly number[]) => slotCounts('busy-slots', counts),
        describe: 'Numbers of slots in the busy rows',
      },
      'wal-rates': {
        ...list,
        type: 'number',
        default: [busyWalRate],
        coerce: walRatesOf,
        describe: 'MB of WAL per second in the busy rows; 0 for unthrottled',
      },
      'busy-seconds': {
        ...integer('busy-seconds', 'Length of a busy phase, and of the load before an event', 2),
        default: 30,
      },
      earlier: {
        type: 'string',
        requiresArg: true,
        describe: 'A commit or a built checkout of slotkeeper that also runs the busy rows',
      },
      major: { ...integer('major', "PostgreSQL's major version", nativeSince), default: 18 },
      repeat: { type: 'boolean', default: false, describe: 'First discard the earlier results of the selection' },
      'write-docs': { type: 'boolean', default: false, describe: 'Put the table and the chart into docs/' },
    })
    .demandCommand(1, 1, 'Name a folder for the results, before the options', 'Name only one folder')
    .parseSync();
  const { slots, runs, slotRuns, seconds, lateMinutes, major, repeat, writeDocs } = parsed;
  const earlier = parsed.earlier ?? null;
  const isEarlier = (name: AnyContenderName): boolean => name.startsWith('earlier-');
  if (earlier === null && parsed.contenders?.some(isEarlier) === true)
    throw new Error('the contenders earlier-observe and earlier-manage need --earlier');
  const isChosen = (name: AnyContenderName): boolean =>
    parsed.contenders?.includes(name) ?? (earlier !== null || !isEarlier(name));
  const folder = String(parsed._[0]);
  return {
    ...{ folder, slots, runs, slotRuns, seconds, lateMinutes, major, repeat, writeDocs, print },
    contenders: allContenderNames.filter(isChosen),
    busySlots: parsed.busySlots,
    walRates: parsed.walRates,
    busySeconds: parsed.busySeconds,
    earlier,
    rows: parsed.rows ?? rowNames,
    timeoutSeconds: parsed.timeout,
    longTimeoutSeconds: 4 * parsed.timeout,
    command: ['npm run compare -- FOLDER', ...args.toSpliced(args.indexOf(folder), 1)].join(' '),
  };
}
