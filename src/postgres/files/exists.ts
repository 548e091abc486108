import { access } from 'node:fs/promises';

/** Like `existsSync`, which would stop the agent's loop, and so its heartbeats and vouchers, on a hung disk. */
export function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
