import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { endLeftProgram } from '../../../src/manage/postgres/data/unfinished.ts';
import { runProgram } from '../../../src/postgres/control/program.ts';
import { placeOf } from '../../../src/postgres/files/place.ts';
import { membersOf } from '../../../src/process/process-table.ts';
import { signal } from '../../../src/process/signals.ts';
import { systemClock } from '../../support/system-clock.ts';

const home = await mkdtemp(join(tmpdir(), 'slotkeeper-left-'));
const place = placeOf({ dataDir: join(home, 'data'), configDir: null, pgpass: null });
afterAll(() => rm(home, { recursive: true }));

/** How many processes of the recorded group ran before and after the next agent has cleaned up. */
async function membersAround(): Promise<readonly number[]> {
  const group = Number(await readFile(place.program, 'utf8'));
  const before = membersOf(group);
  onTestFinished(() => before.forEach((member) => signal(member, 'SIGKILL')));
  await endLeftProgram(place, systemClock);
  return [before.length, membersOf(group).length];
}

test('what is left of a program of an earlier agent is ended', async () => {
  const program = { file: '/bin/sh', args: ['-c', 'sleep 600 &'], user: null, pidFile: place.program };
  await runProgram(program, systemClock, new AbortController().signal);
  expect(await membersAround()).toEqual([1, 0]);
});

test.each([
  ['a daemon whose leader has exited', 'sleep 600 & echo', 'exit'],
  ['a program that began at the same time', 'exec sleep 600', 'spawn'],
])('%s is spared when it has the recorded number', async (_what, script, event) => {
  const stranger = spawn('/bin/sh', ['-c', script], { detached: true, stdio: 'ignore' });
  await once(stranger, event);
  await writeFile(place.program, `${stranger.pid!}\n`);
  expect(await membersAround()).toEqual([1, 1]);
});
