import { mkdtemp, readdir, readFile, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { run } from '../../sandbox/run.ts';
import { isRunning } from '../../sandbox/system.ts';

const prefix = 'slotkeeper-hosts-';

/** A new control group (version 2) below this process's own, for the hosts' systemd to manage. */
export async function makeControlGroup(): Promise<string> {
  const [mount = ''] = (await run('findmnt', ['--noheadings', '--types=cgroup2', '--output=TARGET'])).split('\n');
  const own = join(mount, /^0::(.*)$/m.exec(await readFile('/proc/self/cgroup', 'utf8'))?.[1] ?? '');
  // A test run that was killed has left its empty groups.
  for (const name of await readdir(own)) {
    if (name.startsWith(prefix) && !isRunning(parseInt(name.slice(prefix.length))))
      await removeControlGroup(join(own, name)).catch(() => undefined);
  }
  return mkdtemp(join(own, `${prefix}${process.pid}-`));
}

/** Throws while a process is in it. */
export async function removeControlGroup(group: string): Promise<void> {
  for (const entry of await readdir(group, { withFileTypes: true }))
    if (entry.isDirectory()) await removeControlGroup(join(group, entry.name));
  await rmdir(group);
}
