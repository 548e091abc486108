import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { findConsul } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { completePostgres } from '../../support/majors.ts';

/** Only the namespaces see these files. Their name server is the program's own socket, which never answers. */
const etc = {
  hosts: '',
  'nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files dns\n',
  'resolv.conf': 'nameserver 127.0.0.53\noptions timeout:3 attempts:1\n',
};

test('a standby takes over while the name server is silent about the dead leader, Consul and its own host', async () => {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  const folder = await sandbox.makeFolder('etc');
  for (const [name, text] of Object.entries(etc)) await writeFile(join(folder, name), text, { mode: 0o644 });
  // Nothing can be fetched inside.
  const [[postgres]] = await Promise.all([completePostgres(), findConsul()]);

  const namespaces = ['--fork', '--kill-child', '--pid', '--mount-proc', '--net'];
  const mounts = Object.keys(etc).map((name) => `mount --bind "$0/${name}" /etc/${name}`);
  const init = ['bash', '-c', `ip link set lo up && ${mounts.join(' && ')} && "$@"; exit`, folder];
  const main = fileURLToPath(new URL('../../support/slow-dns-main.ts', import.meta.url));
  const program = [process.execPath, '--import', import.meta.resolve('tsx'), main];
  const args = [...namespaces, ...init, ...program, join(folder, 'hosts'), String(postgres!.major)];
  const logFile = join(sandbox.folder, 'slow-dns.log');
  const exit = await (await sandbox.spawn({ name: 'slow-dns', command: 'unshare', args, logFile })).exited;

  const output = await readFile(logFile, 'utf8');
  expect(exit, output).toEqual({ code: 0, signal: null });
  expect(output.match(/(?<=^ok: ).*/gm)).toEqual([
    'a changed address is followed',
    'a member is admitted by its last address',
    'the standby has taken over',
  ]);
});
