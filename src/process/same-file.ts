import { stat } from 'node:fs/promises';

/** Whether both paths lead to one inode. Rejects if either cannot be examined. */
export async function isSameFile(first: string, second: string): Promise<boolean> {
  const [a, b] = await Promise.all([stat(first), stat(second)]);
  return a.dev === b.dev && a.ino === b.ino;
}
