// Mutants that no test can kill, because they change no behavior. `equivalent/` has one list for each decision.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';

/** By source file: reasons, each with its mutants as `describeMutant` words them. */
const listSchema = z.record(
  z.string(),
  z.array(z.strictObject({ because: z.string().min(1), mutants: z.array(z.string()).min(1) })),
);

/** The equivalent mutants of one source file. */
export function equivalentsIn(decision: string, file: string): ReadonlySet<string> {
  const path = join(import.meta.dirname, 'equivalent', `${decision}.yaml`);
  if (!existsSync(path)) return new Set();
  const reasons = listSchema.parse(parse(readFileSync(path, 'utf8')))[file] ?? [];
  return new Set(reasons.flatMap(({ mutants }) => mutants));
}
