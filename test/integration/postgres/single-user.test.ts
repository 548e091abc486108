import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readMachineState } from '../../../src/manage/lifeline/machine-state.ts';
import { commandLineOf } from '../../../src/process/process-table.ts';
import { Sandbox } from '../../sandbox/processes.ts';

test('the lifeline does not take a single-user server for a primary when its command line is gone', async () => {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  const dataDir = await sandbox.makeFolder('data', 'server');
  // A real server is in this state only for a moment, while it exits.
  const program = join(dataDir, 'postgres');
  await symlink(process.execPath, program);
  // Newer versions of Node.js rename their main thread.
  const script = `fs.writeFileSync('/proc/self/comm', 'postgres');
    process.stdin.on('data', () => { process.title = ''; }); console.log('started');`;
  const server = spawn(program, ['-e', script, '--', '--single'], { cwd: dataDir });
  onTestFinished(() => void server.kill());
  await once(server.stdout, 'data');
  const before = await readMachineState(dataDir, null, false);
  expect(before.server).toBe('alone');

  server.stdin.write('\n');
  await expect.poll(() => commandLineOf(server.pid!)).toBe('');
  expect((await readMachineState(dataDir, before, false)).server).toBe('alone');
});
