import { operations, percentOf, secondsLeftOf, type Progress, type UpgradeProgress } from '../../domain/progress.ts';
import { type Complain, countField, isObject, type JsonObject, latestWallMs, parseJson, textField } from './reading.ts';

const anyCount = [0, Number.MAX_SAFE_INTEGER] as const;

/** Null = there is none, or it is of an operation that only a later release knows. */
export function readProgress(object: JsonObject | null, complain: Complain, place: string): Progress | null {
  if (object === null) return null;
  const name = textField(object, 'operation', complain, place);
  const operation = operations.find((known) => known === name);
  if (operation === undefined) return null;
  return {
    operation,
    source: textField(object, 'source', complain, place),
    doneBytes: countField(object, 'done_bytes', anyCount, complain, place) ?? 0,
    totalBytes: countField(object, 'total_bytes', anyCount, complain, place),
    bytesPerSecond: countField(object, 'bytes_per_second', anyCount, complain, place),
  };
}

/** The same form in Consul, in REST answers and in `list --json`. */
export function progressToJson(progress: Progress): JsonObject {
  return {
    operation: progress.operation,
    source: progress.source,
    done_bytes: progress.doneBytes,
    total_bytes: progress.totalBytes,
    bytes_per_second: progress.bytesPerSecond,
    percent: percentOf(progress),
    seconds_left: secondsLeftOf(progress),
  };
}

/** The key `slotkeeper/upgrade_progress`. */
export function decodeUpgradeProgress(raw: string, complain: Complain): UpgradeProgress | null {
  const value = parseJson(raw, complain, 'an object with operation and at_ms');
  if (!isObject(value)) return null;
  const progress = readProgress(value, complain, '');
  const atWallMs = countField(value, 'at_ms', [0, latestWallMs], complain);
  return progress === null || atWallMs === null ? null : { ...progress, atWallMs };
}

export function encodeUpgradeProgress(progress: UpgradeProgress): string {
  return JSON.stringify({ ...progressToJson(progress), at_ms: progress.atWallMs });
}
