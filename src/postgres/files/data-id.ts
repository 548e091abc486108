import { stat } from 'node:fs/promises';
import { join } from 'node:path';

/**
 * Distinguishes a data directory from every file-level copy of it: the creation time of its control file, which PostgreSQL only
 * overwrites in place, and which no copy tool can set. Device and inode numbers would not do, because they can change with a
 * mount. Empty if the file system records no creation times, or the file cannot be examined.
 */
export async function dataIdOf(root: string): Promise<{ readonly dataId?: string }> {
  const paths = [join(root, 'global', 'pg_control'), root];
  const found = await Promise.all(paths.map((path) => stat(path, { bigint: true }))).catch(() => []);
  const createdNs = found[0]?.birthtimeNs ?? 0n;
  // Without `statx`, Node.js reports the time of the last change instead.
  const isGenuine = found.some(({ birthtimeNs, ctimeNs }) => birthtimeNs !== ctimeNs);
  return createdNs > 0n && isGenuine ? { dataId: String(createdNs) } : {};
}
