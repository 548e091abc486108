import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { shell } from '../../base/command.ts';
import { shellWord } from '../../base/quote.ts';
import { onlyPath } from '../../postgres/files/durable-file.ts';
import type { Account } from '../../postgres/files/server-user.ts';

/** How the agent starts and stops a server that another program manages, so that this program knows what happens to it. */
export interface ServerCommands {
  readonly start: string;
  readonly stop: string;
}

export function byUnit(unit: string): ServerCommands {
  return { start: shell`systemctl start ${unit}`.text, stop: shell`systemctl stop ${unit}`.text };
}

/** pg_autoctl starts a stopped server again at once, unless it is in maintenance. */
export function byAutoctl(dataDir: string, binDir: string | null): ServerCommands {
  const data = shellWord(dataDir);
  const pgCtl = binDir === null ? 'pg_ctl' : shellWord(join(binDir, 'pg_ctl'));
  return {
    start: `pg_autoctl disable maintenance --pgdata ${data}`,
    stop: `pg_autoctl enable maintenance --pgdata ${data} && ${pgCtl} stop -m fast -D ${data}`,
  };
}

/** Whether the server's own user may start and stop it by systemd: tries it on a unit that runs, which changes nothing. */
export function mayStart(unit: string, account: Account | null): Promise<boolean> {
  const user =
    account === null || process.geteuid?.() !== 0 ? {} : { uid: account.uid, gid: account.gid, env: onlyPath() };
  const tried = promisify(execFile)('systemctl', ['--no-ask-password', 'start', unit], { timeout: 10_000, ...user });
  return tried.then(
    () => true,
    () => false,
  );
}
