import { readFileSync } from 'node:fs';
import type { Input } from './readers.ts';

export const configurationsFile = new URL('configurations.jsonl', import.meta.url);

/** The configurations of the releases' tests, samples and manuals, as `record-configurations.ts` found them. */
export function recordedConfigurations(): readonly Input[] {
  const lines = readFileSync(configurationsFile, 'utf8').split('\n');
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as Input);
}
