import { stat } from 'node:fs/promises';

/** The device and inode that a path leads to. Rejects if it cannot be examined. */
export async function inodeOf(path: string): Promise<string> {
  // Inode numbers of XFS and overlayfs do not fit a number.
  const { dev, ino } = await stat(path, { bigint: true });
  return `${dev}:${ino}`;
}

/** Whether both paths lead to one inode. Rejects if either cannot be examined. */
export async function isSameFile(first: string, second: string): Promise<boolean> {
  const [a, b] = await Promise.all([inodeOf(first), inodeOf(second)]);
  return a === b;
}
