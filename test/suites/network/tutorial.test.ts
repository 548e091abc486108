import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { asServerUser } from '../../sandbox/server-user.ts';
import { completePostgres } from '../../support/majors.ts';

const page = await readFile(new URL('../../../docs/tutorial.md', import.meta.url), 'utf8');

function blocksOf(language: string): string {
  const blocks = page.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'gms'));
  return [...blocks].map(([, block = '']) => block).join('');
}

// The tutorial has fixed ports, so it runs in a network of its own. All its processes end with their PID namespace.
test('the commands of docs/tutorial.md, run as printed, end in a failover that loses no row', async () => {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  const [home, programs] = [await sandbox.makeFolder('home', 'server'), await sandbox.makeFolder('bin')];
  await writeFile(join(programs, 'slotkeeper'), '#!/bin/sh\nexec "$NODE" "$SLOTKEEPER" "$@"\n', { mode: 0o755 });
  const [postgres] = await completePostgres();
  const path = [programs, postgres!.binDir, dirname((await findConsul()).file), process.env['PATH']].join(':');
  const env = { PATH: path, HOME: home, NODE: process.execPath, SLOTKEEPER: slotkeeperScript() };

  const reader = asServerUser('bash', ['-ec', blocksOf('sh')], [env.NODE, env.SLOTKEEPER]);
  const namespaces = ['--fork', '--kill-child', '--pid', '--mount-proc', '--net'];
  const init = ['bash', '-c', 'ip link set lo up && "$@"; exit', 'init'];
  const args = [...namespaces, ...init, reader.command, ...reader.args];
  const logFile = join(sandbox.folder, 'tutorial.log');
  const shell = await sandbox.spawn({ name: 'tutorial', command: 'unshare', args, cwd: home, env, logFile });
  // The tutorial's loops wait without a limit. Its output shows which one did not end.
  const exit = await Promise.race([shell.exited, delay(540_000, 'still running', { ref: false })]);

  const output = await readFile(logFile, 'utf8');
  const logs = ['node1', 'node2'].map(async (name) => {
    const log = await readFile(join(home, 'tutorial', `${name}.log`), 'utf8').catch(() => '');
    return `--- ${name}\n${log.split('\n').slice(-40).join('\n')}`;
  });
  expect(exit, [output, ...(await Promise.all(logs))].join('\n')).toEqual({ code: 0, signal: null });
  expect(blocksOf('text')).toBe('received 300 of 300 rows\n');
  expect(output).toContain(blocksOf('text'));
});
