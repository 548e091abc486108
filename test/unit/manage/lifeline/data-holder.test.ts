import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import {
  dismissHolder,
  holdData,
  refuseSharedData,
  SharedDataError,
} from '../../../../src/manage/lifeline/data-holder.ts';
import { bootId, processWith } from '../../../../src/process/process-table.ts';

let folder: string;
let dataDir: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'slotkeeper-holder-'));
  dataDir = join(folder, 'data');
  await mkdir(dataDir);
});
afterEach(() => rm(folder, { recursive: true, force: true }));

/** What another process has written there; resolves to how to end it. */
async function heldByAnother(path = `${dataDir}.slotkeeper-agent`, root = dataDir): Promise<() => Promise<void>> {
  const other = spawn('sleep', ['60']);
  await new Promise((resolve) => other.once('spawn', resolve));
  const agent = processWith(other.pid!);
  await writeFile(path, JSON.stringify({ bootId: bootId(), root, member: 'alpha', agent }));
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

test('an agent is found under the unresolved path that it recorded before the data directory existed', async () => {
  await symlink(dataDir, join(folder, 'link'));
  const [configured, real] = [join(folder, 'link', 'main'), join(dataDir, 'main')];
  onTestFinished(await heldByAnother(`${configured}.slotkeeper-agent`, configured));
  for (const path of [configured, real]) await expect(refuseSharedData(path)).rejects.toThrow(SharedDataError);
  await mkdir(real);
  for (const path of [configured, real]) await expect(refuseSharedData(path)).rejects.toThrow(SharedDataError);
});

test('an agent is found beside a link whose target was created after its start', async () => {
  const link = join(folder, 'link');
  await symlink(dataDir, link);
  onTestFinished(await heldByAnother(`${link}.slotkeeper-agent`, link));
  await expect(refuseSharedData(link)).rejects.toThrow(SharedDataError);
});

test('a successor dismisses only the agent of its own member', async () => {
  const never = new AbortController().signal;
  const end = await heldByAnother();
  await expect(dismissHolder(dataDir, 'alpha', never)).rejects.toThrow(SharedDataError);
  await end();
  await dismissHolder(dataDir, 'alpha', never);

  const running = spawn('sh', ['-c', 'echo; read line', 'agent']);
  onTestFinished(() => void running.stdin.destroy());
  const exited = once(running, 'exit');
  await once(running.stdout, 'data');
  const holder = { bootId: bootId(), root: dataDir, member: 'alpha', agent: processWith(running.pid!) };
  await writeFile(`${dataDir}.slotkeeper-agent`, JSON.stringify(holder));
  await expect(dismissHolder(dataDir, 'beta', never)).rejects.toThrow(SharedDataError);
  await dismissHolder(dataDir, 'alpha', never);
  await holdData(dataDir, 'alpha');
  expect(await exited).toEqual([null, 'SIGUSR2']);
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
