import { open, readFile } from 'node:fs/promises';
import { endianness } from 'node:os';
import { join } from 'node:path';
import type { ClusterState, ControlData } from '../../domain/disk.ts';
import { type Lsn, parseLsn } from '../../domain/lsn.ts';
import { standbyMinimumLabels } from '../../domain/standby-minimums.ts';
import type { DataDirectory } from './data-directory.ts';

/** In the order of `DBState` in `pg_control.h`. */
const states: readonly ClusterState[] = [
  'starting up',
  'shut down',
  'shut down in recovery',
  'shutting down',
  'in crash recovery',
  'in archive recovery',
  'in production',
];

/** Reads what pg_controldata prints in English. Throws, naming the line, when one is missing or makes no sense. */
export function parseControlData(text: string): ControlData {
  // pg_controldata exits with status 0 for a damaged file, and prints its values after a warning.
  if (/\bCRC\b/.test(text)) throw new Error('pg_controldata reports a wrong checksum of pg_control');
  const lines = new Map(
    text.split('\n').map((line): [string, string] => {
      const colon = line.indexOf(':');
      return [line.slice(0, colon), line.slice(colon + 1).trim()];
    }),
  );
  const read = <T>(label: string, as: (value: string) => T | undefined): T => {
    const value = as(lines.get(label) ?? '');
    if (value !== undefined) return value;
    throw new Error(
      `pg_controldata reports ${JSON.stringify(lines.get(label) ?? 'nothing')} for ${JSON.stringify(label)}`,
    );
  };
  const minRecoveryEndTimeline = read("Min recovery ending loc's timeline", wholeNumber);
  return {
    systemIdentifier: read('Database system identifier', (value) => (/^\d+$/.test(value) ? value : undefined)),
    state: read('Database cluster state', (value) => states.find((state) => state === value)),
    timeline: read("Latest checkpoint's TimeLineID", wholeNumber),
    checkpointLsn: read('Latest checkpoint location', parseLsn),
    minRecoveryEndLsn: unlessZero(read('Minimum recovery ending location', parseLsn)),
    minRecoveryEndTimeline: minRecoveryEndTimeline === 0 ? null : minRecoveryEndTimeline,
    isRewindable:
      read('wal_log_hints setting', (value) => (value === '' ? undefined : value === 'on')) ||
      read('Data page checksum version', wholeNumber) > 0,
  };
}

/** The first eight bytes of `pg_control`, in every version, so that no program has to be run. */
export async function systemIdentifierIn(directory: DataDirectory): Promise<string> {
  const file = await open(join(directory.root, 'global', 'pg_control'), 'r');
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(8), 0, 8, 0);
    if (bytesRead < 8) throw new Error(`${directory.root}: pg_control is too short`);
    return String(endianness() === 'LE' ? buffer.readBigUInt64LE() : buffer.readBigUInt64BE());
  } finally {
    await file.close();
  }
}

/** The offset of `checkPointCopy.redo` from version 11 on. */
const redoOffset = 40;

/** Where a stopped server without a backup label resumes its replay. The timeline follows the position. */
export async function redoPointIn(directory: DataDirectory): Promise<{ readonly lsn: Lsn; readonly timeline: number }> {
  const control = await readFile(join(directory.root, 'global', 'pg_control'));
  return endianness() === 'LE'
    ? { lsn: control.readBigUInt64LE(redoOffset), timeline: control.readUInt32LE(redoOffset + 8) }
    : { lsn: control.readBigUInt64BE(redoOffset), timeline: control.readUInt32BE(redoOffset + 8) };
}

/** The state follows the system identifier and two version numbers in every version of `pg_control`. */
const stateOffset = 16;

/** The state in the bytes of a control file; null = an unknown one. */
export function clusterStateIn(control: Buffer): ClusterState | null {
  return states[endianness() === 'LE' ? control.readInt32LE(stateOffset) : control.readInt32BE(stateOffset)] ?? null;
}

/**
 * The lowest values with which a standby replays, from the bytes of a control file; empty = it has an unknown layout. They are
 * followed by `track_commit_timestamp`, the alignment and a constant, which is easier to find than each version's offset.
 */
export function standbyMinimumsIn(control: Buffer, major: number): ReadonlyMap<string, number> {
  const constantAt = control.indexOf(new Uint8Array(Float64Array.of(1_234_567).buffer));
  const read = (at: number): number => (endianness() === 'LE' ? control.readInt32LE(at) : control.readInt32BE(at));
  if (constantAt < 0) return new Map();
  const alignmentAt = constantAt - (read(constantAt - 4) === 0 ? 8 : 4);
  const names = Object.keys(standbyMinimumLabels).filter((name) => major >= 12 || name !== 'max_wal_senders');
  return new Map(names.map((name, at) => [name, read(alignmentAt - 4 * (1 + names.length - at))]));
}

function wholeNumber(value: string): number | undefined {
  return /^\d+$/.test(value) ? Number(value) : undefined;
}

function unlessZero(lsn: Lsn): Lsn | null {
  return lsn === 0n ? null : lsn;
}
