import { matchesGlob } from 'node:path';
import { suites } from '../suites.ts';

/** `file`: the path of a test file from the repository's root. */
export function runsInCi(file: string): boolean {
  return Object.values(suites).some(
    ({ folder, ci }) =>
      !file.includes('/long/') && ci.some((pattern) => matchesGlob(file, `test/${folder}/${pattern}.test.ts`)),
  );
}
