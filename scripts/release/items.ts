import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { suites } from '../../test/suites.ts';
import { subjects } from '../mutation/subjects.ts';
import type { Item } from './results.ts';

/** What can be named after `npm run release-check --`. */
export const releaseParts: readonly string[] = ['checks', 'mutants', ...Object.keys(suites), 'versions'];

/** Everything that must pass for a release. The sweep and the hour of random faults are files of their suites. */
export function releaseItems(): readonly Item[] {
  const files = Object.entries(suites).flatMap(([part, { folder }]) =>
    readdirSync(join(import.meta.dirname, '../../test', folder), { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.test.ts'))
      .map((path) => ({ part, name: `test/${folder}/${path}` })),
  );
  const onEveryVersion = files.filter(({ part }) => part === 'integration' || part === 'cluster');
  return [
    ...['types', 'page', 'lint', 'format'].map((name) => ({ part: 'checks', name })),
    ...Object.keys(subjects).map((name) => ({ part: 'mutants', name })),
    ...files,
    ...onEveryVersion.map(({ name }) => ({ part: 'versions', name })),
  ];
}
