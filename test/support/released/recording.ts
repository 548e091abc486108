import { readFileSync } from 'node:fs';

/** What a release stored, as `record.ts` found it. */
export interface Recording {
  readonly keys: Readonly<Record<string, string>>;
  /** By path, relative to the parent of the data directory `data`. */
  readonly files: Readonly<Record<string, string>>;
  /** The names of its restore points, in WAL order. */
  readonly restorePoints: readonly string[];
}

export const releases: readonly string[] = ['498a554', '8279f3e', 'a3254266'];

export function recordingOf(commit: string): Recording {
  return JSON.parse(readFileSync(new URL(`${commit}.json`, import.meta.url), 'utf8')) as Recording;
}
