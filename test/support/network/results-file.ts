import { readFileSync } from 'node:fs';
import type { z } from 'zod';

/** Reads one result from each line. A missing file is created. */
export function readResults<Result>(file: string, schema: z.ZodType<Result>): Result[] {
  const lines = readFileSync(file, { encoding: 'utf8', flag: 'a+' }).split('\n');
  return lines.flatMap((line, index) => {
    try {
      return line === '' ? [] : [schema.parse(JSON.parse(line))];
    } catch (cause) {
      throw new Error(`line ${index + 1} of ${file} is not a result; delete it to repeat that run`, { cause });
    }
  });
}
