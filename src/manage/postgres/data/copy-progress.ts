import * as z from 'zod';
import { type Measured, nothingMeasured } from '../../../domain/progress.ts';
import { connect } from '../../../postgres/connection/client.ts';
import { oneRow, type Statement } from '../../../postgres/connection/statement.ts';
import type { ManagedContext, Measure } from '../../../postgres/control/managed-context.ts';
import { type ProgramRun, runProgram } from '../../../postgres/control/program.ts';
import type { Address } from '../../../postgres/settings.ts';
import { backupBytes } from '../files/backup-size.ts';
import { dataBytes } from '../files/data-size.ts';

const answer = oneRow(z.object({ bytes: z.string().transform(Number) }));

export interface CopyMeter {
  readonly measureBy: (measure: Measure) => void;
  /** Never rejects: if the measure fails or cannot tell, its last result stands. */
  readonly read: () => Promise<Measured>;
}

/** Measures one copy, which may try several methods. */
export function copyMeter(): CopyMeter {
  let present: Measure = () => Promise.resolve(null);
  let last = nothingMeasured;
  return {
    measureBy: (measure) => {
      present = measure;
      last = nothingMeasured;
    },
    read: async () => {
      last = (await present().catch(() => null)) ?? last;
      return last;
    },
  };
}

/**
 * A line of `--progress` of pg_basebackup and pg_rewind, such as `1024/4096 kB (25%)`. It is recognized by its numbers, so the
 * language does not matter.
 */
const progressLine = /^\s*(\d+)\/(\d+)\D+\(\s*\d+\s?%\)/;

function linesOf(output: string): readonly string[] {
  return output.split(/[\r\n]+/);
}

/** The last progress that the program has printed; null = none. */
export function measuredIn(output: string): Measured | null {
  const [, done, total] = progressLine.exec(linesOf(output).findLast((line) => progressLine.test(line)) ?? '') ?? [];
  return done === undefined ? null : { doneBytes: Number(done) * 1_024, totalBytes: Number(total) * 1_024 };
}

/** Fewer lines than the kept output holds, whose first one may be cut off. */
const mostLines = 40;

/** The end of the output without its lines of progress, which would bury an error. */
export function withoutProgress(output: string): string {
  return linesOf(output)
    .slice(-mostLines)
    .filter((line) => !progressLine.test(line))
    .join('\n');
}

/** Runs a program that was given `--progress`, and makes its output the measure of the running copy. */
export async function runWithProgress(work: ManagedContext, run: ProgramRun, signal: AbortSignal): Promise<string> {
  const onStart = (output: () => Promise<string>): void => work.measureBy?.(async () => measuredIn(await output()));
  const said = await runProgram({ ...run, onStart, shown: withoutProgress }, work.settings.clock, signal);
  work.measureBy?.(() => Promise.resolve(measuredIn(said)));
  return said;
}

/**
 * For a program that prints no progress: the data directory is the measure, and the size of `source` is the total. Without a
 * source, or if it does not answer, the total is unknown.
 */
export function measureByDirectory(work: ManagedContext, source: Address | null, signal: AbortSignal): void {
  let total: Promise<number | null> | null = null;
  work.measureBy?.(async () => {
    total ??= source === null ? Promise.resolve(null) : sizeOf(work, source, signal).catch(() => null);
    return { doneBytes: await dataBytes(work.place.directory.root), totalBytes: await total };
  });
}

/** For a program that restores a backup: the data directory is the measure. The total is unknown until a manifest is there. */
export function measureRestore({ place, measureBy }: ManagedContext): void {
  let totalBytes: number | null = null;
  measureBy?.(async () => {
    totalBytes ??= await backupBytes(place.directory).catch(() => null);
    return { operation: 'restore', doneBytes: await dataBytes(place.directory.root), totalBytes };
  });
}

/** What follows is not measured. */
export function endMeasuring({ measureBy }: ManagedContext): void {
  measureBy?.(() => Promise.resolve(null));
}

async function sizeOf({ settings }: ManagedContext, source: Address, signal: AbortSignal): Promise<number> {
  const options = { connectTimeoutMs: settings.timeouts.connectMs, statementTimeoutMs: settings.timeouts.lookMs };
  const connection = await connect(source, settings.credentials, options, signal);
  try {
    return await connection.run(clusterSize(), signal);
  } finally {
    await connection.close();
  }
}

/** The size of all databases in bytes. */
function clusterSize(): Statement<number> {
  return {
    verb: 'read the size of the databases',
    text: 'SELECT pg_catalog.sum(pg_catalog.pg_database_size(oid))::text AS bytes FROM pg_catalog.pg_database',
    values: [],
    read: (rows) => answer(rows).bytes,
  };
}
