import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { systemClock } from '../../agent/ports.ts';
import { plainBootstrap } from '../../config/sections/bootstrap.ts';
import { formatLsn, parseLsn } from '../../domain/lsn.ts';
import { type Measurements, measuringPauseMs, progressFrom, withMeasurement } from '../../domain/progress.ts';
import { rivalConfigOf } from '../../manage/postgres/conf/layout.ts';
import { workOn } from '../../manage/postgres/conf/work-on.ts';
import { copyMeter } from '../../manage/postgres/data/copy-progress.ts';
import type { ManagedContext } from '../../postgres/control/managed-context.ts';
import { packagedBinDir } from '../../postgres/control/packaged-programs.ts';
import { dataDirectory } from '../../postgres/files/data-directory.ts';
import { majorOnDisk } from '../../postgres/files/recovery-signal.ts';
import type { ManagedServerSettings } from '../../postgres/managed-settings.ts';
import { defaultTimeouts } from '../../postgres/settings.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import { describeRange } from '../slots/slot-history.ts';
import { toJson } from '../terminal/json.ts';
import { stagesDisplay } from '../terminal/progress-display.ts';
import { type Fitting, left, noteLines, right, tableLines } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { type RestoredSlots, restoreSlots } from './postgres/restore-slots.ts';

export interface RestoreSlotsOptions {
  readonly dataDir: string;
  /** Null = where packages put the programs of the data's version, or else the PATH. */
  readonly binDir: string | null;
  /** Null = with the data, or where Debian keeps it. */
  readonly configDir: string | null;
  /** A superuser of the restored server. */
  readonly username: string;
  readonly beyond: string | null;
  readonly json: boolean;
}

/** `slotkeeper restore-slots`: gives a restored server its slots back before it accepts its first write. */
export async function restoreSlotsCommand(options: RestoreSlotsOptions, terminal: Terminal): Promise<ExitCode> {
  const beyond = options.beyond === null ? null : parseLsn(options.beyond);
  if (beyond === undefined)
    throw new UsageError(`--beyond takes a WAL position such as 5/A000028, not ${options.beyond ?? ''}`);
  const work = await workOf(options);
  const run = (context: ManagedContext): Promise<RestoredSlots> => restoreSlots(context, beyond, terminal.stop);
  const restored = await (options.json ? run(work) : withRestoreProgress(work, terminal, run));
  if (options.json) terminal.out(toJson(restored));
  else for (const line of restoredLines(restored, terminal)) terminal.out(line);
  return restored.isCurrent && restored.slots.every(({ why }) => why === null) ? exitCodes.ok : exitCodes.failure;
}

async function workOf({ dataDir, binDir, configDir, username }: RestoreSlotsOptions): Promise<ManagedContext> {
  const major = await majorOnDisk(dataDirectory(resolve(dataDir)));
  if (major === null) throw new UsageError(`${dataDir} is not a PostgreSQL data directory`);
  const rival = configDir === null ? await rivalConfigOf(resolve(dataDir)) : null;
  if (rival !== null)
    throw new UsageError(
      `both ${dataDir} and ${rival} contain a postgresql.conf; use --config-dir to specify which one the server will start with`,
    );
  const settings: ManagedServerSettings = {
    scope: '',
    member: '',
    address: { host: '', port: 5432, database: 'postgres' },
    dataDir: resolve(dataDir),
    configDir,
    binDir: binDir ?? packagedBinDir(major),
    binNames: {},
    user: null,
    credentials: {
      user: username,
      password: null,
      passfile: null,
      ssl: { mode: 'disable', rootCert: null, cert: null, key: null },
    },
    replication: null,
    rewind: null,
    pgpass: null,
    customConf: null,
    recoveryConf: {},
    bootstrap: plainBootstrap,
    replicaMethods: [{ kind: 'basebackup', options: [] }],
    remoteMethods: [],
    prePromote: null,
    beforeStop: null,
    timeouts: defaultTimeouts,
    clock: systemClock,
  };
  return workOn(settings);
}

const sharedArchive =
  "If the original cluster is still running, give this server a different archive before you start it. Otherwise the original's standbys " +
  'would follow the timeline that this server archives.';

const unknownSlots = (notedAt: string): string =>
  `Slots created after ${notedAt} are unknown and lost. Either the original's agent had stopped by then, or it is not a superuser, or the ` +
  'archive lacks the WAL that records them.';

export function restoredLines(
  { end, notedAt, isCurrent, slots, consumersAt, archives, warnings = [] }: RestoredSlots,
  fitting: Fitting,
): readonly string[] {
  const columns = [left('Slot'), right('Resumes at'), right('Changes waiting'), left('Lost')];
  const rows = slots.map(({ slot, position, waiting, why }) => [
    slot,
    why === null ? formatLsn(position) : '',
    waiting ?? '',
    why === null ? 'nothing' : `changes from ${describeRange({ from: position, to: end })}: ${why}`,
  ]);
  const ahead =
    `The restored data ends at ${formatLsn(end)}. Consumers of the original may have changes from ` +
    `${describeRange({ from: end, to: consumersAt })} that this data lacks. New WAL is written after that range.`;
  return [
    ...(slots.length === 0 ? [] : tableLines({ title: null, columns, rows }, fitting)),
    ...noteLines(
      ' ',
      notedAt === null
        ? 'No agent recorded the slots of the original cluster, so they are lost.'
        : `At ${formatLsn(notedAt)}, an agent recorded ${slots.length === 0 ? 'that there were no slots' : 'which slots existed'}.`,
      fitting,
    ),
    ...(notedAt === null || isCurrent ? [] : noteLines(' ! ', unknownSlots(formatLsn(notedAt)), fitting)),
    ...(consumersAt > end ? noteLines(' ', ahead, fitting) : [`The restored data ends at ${formatLsn(end)}.`]),
    ...(archives ? noteLines(' ! ', sharedArchive, fitting) : []),
    ...warnings.flatMap((warning) => noteLines(' ! ', warning, fitting)),
  ];
}

/** Runs a restore, and shows the stages that it measures. The restore never waits for a measurement. */
async function withRestoreProgress<T>(
  work: ManagedContext,
  terminal: Terminal,
  run: (measured: ManagedContext) => Promise<T>,
): Promise<T> {
  const [meter, show, ended] = [copyMeter(), stagesDisplay(terminal), new AbortController()];
  const [member, startedAtMs] = [work.place.directory.root, performance.now()];
  const report = async (signal: AbortSignal): Promise<never> => {
    let measurements: Measurements = [];
    for (let tookMs = 0; ;) {
      await delay(measuringPauseMs(tookMs), undefined, { signal });
      const atMs = performance.now();
      const measured = await meter.read();
      signal.throwIfAborted();
      // The first measurement of a stage also reads its total, which says nothing about the cost of the next one.
      tookMs = measured.operation === measurements.at(-1)?.operation ? performance.now() - atMs : 0;
      measurements = withMeasurement(measurements, measured, atMs);
      const { operation } = measured;
      show(
        operation === undefined ? null : { ...progressFrom(operation, null, measurements), member },
        atMs - startedAtMs,
      );
    }
  };
  // It ends by the abort.
  report(ended.signal).catch(() => undefined);
  const result = await run({ ...work, measureBy: meter.measureBy }).finally(() => ended.abort());
  show(null, performance.now() - startedAtMs);
  return result;
}
