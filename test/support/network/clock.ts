// Steps the wall clock of one host's agent and lifeline. Namespaces cannot offset the real one, so the agents run from a copy of the
// build in which Date.now adds an offset. The file with the offset is in the host's own /dev/shm, because the lifeline inherits
// neither the environment nor the working directory.

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { copyBuild } from '../build-copy.ts';
import type { Machine } from './machine.ts';

const offsetFile = '/dev/shm/clock-offset';
const stepper = `import { existsSync, readFileSync } from 'node:fs';
const now = Date.now;
Date.now = () => now() + (existsSync('${offsetFile}') ? Number(readFileSync('${offsetFile}', 'utf8')) : 0);
`;

/** Copies the build of `bin` into `folder`, and returns the copy of `bin`. */
export async function withSteppingClock(bin: string, folder: string): Promise<string> {
  const copy = await copyBuild(bin, folder);
  await writeFile(join(folder, 'dist/stepper.js'), stepper);
  for (const [entry, path] of Object.entries({ 'bin.js': './stepper.js', 'lifeline/main.js': '../stepper.js' })) {
    const file = join(folder, 'dist', entry);
    await writeFile(file, `import '${path}';${(await readFile(file, 'utf8')).replace(/^#!.*/, '')}`);
  }
  return copy;
}

/** The offset lasts until the next call or the next boot. */
export async function offsetClock(machine: Machine, seconds: number): Promise<void> {
  const script = 'echo "$1" >"$2.new" && mv "$2.new" "$2"';
  await machine.run({ command: 'sh', args: ['-c', script, 'step', String(seconds * 1_000), offsetFile] });
}
