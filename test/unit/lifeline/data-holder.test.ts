import { spawn } from 'node:child_process';
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { holdData, refuseSharedData, SharedDataError } from '../../../src/lifeline/data-holder.ts';
import { bootId, processWith } from '../../../src/process/process-table.ts';

let folder: string;
let dataDir: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'slotkeeper-holder-'));
  dataDir = join(folder, 'data');
  await mkdir(dataDir);
});
afterEach(() => rm(folder, { recursive: true, force: true }));

/** What another process has written there; resolves to how to end it. */
async function heldByAnother(path = `${dataDir}.slotkeeper-agent`): Promise<() => Promise<void>> {
  const other = spawn('sleep', ['60']);
  await new Promise((resolve) => other.once('spawn', resolve));
  const agent = processWith(other.pid!);
  await writeFile(path, JSON.stringify({ bootId: bootId(), root: dataDir, member: 'alpha', agent }));
  return () =>
    new Promise((resolve) => {
      other.once('exit', () => resolve());
      other.kill('SIGKILL');
    });
}

test('a second agent is refused while the first one lives, by whatever path it comes', async () => {
  const end = await heldByAnother();
  const link = join(folder, 'link');
  await symlink(dataDir, link);
  for (const path of [dataDir, `${dataDir}/`, link]) {
    await expect(holdData(path, 'beta')).rejects.toThrow(SharedDataError);
    await expect(refuseSharedData(path)).rejects.toThrow(
      /the agent of alpha \(process \d+\) already uses the data directory/,
    );
  }
  await end();
  await holdData(link, 'beta');
  await refuseSharedData(dataDir);
  expect(JSON.parse(await readFile(`${dataDir}.slotkeeper-agent`, 'utf8'))).toMatchObject({ member: 'beta' });
});

test('what a base backup brought along says nothing, and an empty directory stays empty', async () => {
  const end = await heldByAnother(join(dataDir, 'slotkeeper.agent'));
  const copy = join(folder, 'copy');
  await mkdir(copy);
  await writeFile(join(copy, 'slotkeeper.agent'), await readFile(join(dataDir, 'slotkeeper.agent')));
  await holdData(copy, 'beta');
  await expect(holdData(dataDir, 'beta')).rejects.toThrow(SharedDataError);
  await end();
  await rm(join(dataDir, 'slotkeeper.agent'));
  await holdData(dataDir, 'beta');
  expect(await readdir(dataDir)).toEqual([]);
});
