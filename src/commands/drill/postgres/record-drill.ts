import { stat } from 'node:fs/promises';
import type { DrillResult } from '../../../domain/drill.ts';
import {
  type DrilledCopy,
  type DrillRecord,
  type FinishedDrill,
  type Recording,
  recordsAfter,
} from '../../../domain/last-drill.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import { type DataDirectory, dataDirectory, namesIn } from '../../../postgres/files/data-directory.ts';
import { readDrillRecords, writeDrillRecords } from '../../../postgres/files/drill-records.ts';
import { alone } from '../../../process/alone.ts';
import { watchSlotIdentities } from '../../../slots/postgres/look/slot-identity.ts';

export interface RecordedDrill extends Pick<FinishedDrill, 'maxWalBytes' | 'ready'> {
  readonly dataDir: string;
  /** Of the primary's slots, as far as they are published. */
  readonly incarnations: ReadonlyMap<string, Lsn>;
}

/**
 * Call this before a drill, and the function that it returns afterwards. That stores the results where the agent reads them, for
 * the copies that were the same throughout. It throws if the file cannot be written.
 */
export async function prepareRecording({
  dataDir,
  incarnations,
  ...drill
}: RecordedDrill): Promise<(result: DrillResult) => Promise<Recording>> {
  const directory = dataDirectory(dataDir);
  const identities = watchSlotIdentities(directory);
  await identities(await namesIn(directory.slots).catch(() => []));
  const atStart = await recordsIn(directory);
  return (result) =>
    aloneIn(directory, async () => {
      const names = await namesIn(directory.slots);
      const { sure } = await identities(names);
      const copies = new Map<string, DrilledCopy>(
        [...sure].map(([name, identity]) => [name, { identity, incarnation: incarnations.get(name) ?? null }]),
      );
      const stored = new Map([...(await recordsIn(directory))].filter(([name]) => names.includes(name)));
      const recording = recordsAfter({ atStart, stored }, { ...drill, result, copies });
      if (recording.recorded.length > 0) await writeDrillRecords(directory, recording.records);
      return recording;
    });
}

/** A damaged file is replaced, because nothing else could end its effect on the verdicts. */
async function recordsIn(directory: DataDirectory): Promise<ReadonlyMap<string, DrillRecord>> {
  const records = await readDrillRecords(directory);
  return records?.kind === 'read' ? records.slots : new Map();
}

const lockWaitMs = 10_000;

/** Keeps two drills that end together from overwriting each other's results. */
async function aloneIn<T>({ root }: DataDirectory, work: () => Promise<T>): Promise<T> {
  const { dev, ino } = await stat(root, { bigint: true });
  return alone(`drills-${dev}-${ino}`, lockWaitMs, work);
}
