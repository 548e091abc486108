import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/** The beginning of a `pg_control`, up to the timeline of its checkpoint. */
export async function writeControlFile(root: string, timeline: number, redo = 0n): Promise<void> {
  const control = Buffer.alloc(52);
  control.writeBigUInt64LE(redo, 40);
  control.writeUInt32LE(timeline, 48);
  await mkdir(join(root, 'global'), { recursive: true });
  await writeFile(join(root, 'global', 'pg_control'), control);
}
