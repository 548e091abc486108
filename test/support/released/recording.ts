import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

/** What a release stored, as `record.ts` found it. */
export interface Recording {
  readonly keys: Readonly<Record<string, string>>;
  /** The key `status` as the release writes it for many slots, if it has that format. */
  readonly compactStatus?: string;
  /** By path, relative to the parent of the data directory `data`. */
  readonly files: Readonly<Record<string, string>>;
  /** The names of its restore points, in WAL order. */
  readonly restorePoints: readonly string[];
}

export const releases: readonly string[] = ['498a554', '8279f3e', 'a3254266', 'b0ea093c', '80b7195e', '459f414f'];

/** The releases that the program itself must know: the last build of each version but its own. */
export function earlierReleases(): readonly string[] {
  const versionIn = (text: string): string => (JSON.parse(text) as { version: string }).version;
  const options = { cwd: import.meta.dirname, encoding: 'utf8' } as const;
  const byVersion = new Map(
    releases.map((commit) => [versionIn(execFileSync('git', ['show', `${commit}:package.json`], options)), commit]),
  );
  byVersion.delete(versionIn(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8')));
  return [...byVersion.values()];
}

export function recordingOf(commit: string): Recording {
  return JSON.parse(readFileSync(new URL(`${commit}.json`, import.meta.url), 'utf8')) as Recording;
}
