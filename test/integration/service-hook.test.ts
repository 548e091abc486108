import { execFile } from 'node:child_process';
import { copyFile, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';

const execute = promisify(execFile);
const mountIsAllowed = await execute('unshare', ['--mount', 'true']).then(
  () => true,
  () => false,
);

/** What the package's hook prints after an upgrade to `program`. Its `systemctl` only prints its arguments. */
async function upgradeTo(program: string): Promise<string> {
  const home = await mkdtemp(join(tmpdir(), 'slotkeeper-hook-'));
  onTestFinished(() => rm(home, { recursive: true }));
  const hook = join(home, 'service-hook');
  await copyFile(join(import.meta.dirname, '../../scripts/package/service-hook'), hook);
  await symlink(process.execPath, join(home, 'node'));
  await mkdir(join(home, 'dist'));
  await writeFile(join(home, 'package.json'), '{"type": "module"}');
  await writeFile(
    join(home, 'dist', 'bundle.js'),
    `export const loadBundle = () => ({ loadAgent: () => ${program} });`,
  );
  await writeFile(join(home, 'systemctl'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 });
  const script = 'mount -t tmpfs run /run && mkdir -p /run/systemd/system && sh "$0" upgraded 2>&1; true';
  const env = { PATH: `${home}:${process.env['PATH'] ?? ''}` };
  return (await execute('unshare', ['--mount', 'sh', '-c', script, hook], { env })).stdout;
}

test.runIf(mountIsAllowed)('an upgrade replaces the running agent only once the new program has loaded', async () => {
  expect(await upgradeTo('console.log("loaded")')).toMatch(/loaded\n.*SIGUSR2/);
  const broken = await upgradeTo('import("./missing.js")');
  expect(broken).toContain('the running agent was not replaced');
  expect(broken).not.toContain('SIGUSR2');
});
