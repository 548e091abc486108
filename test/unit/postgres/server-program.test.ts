import { chmodSync, closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { mayReach, spawnProgram } from '../../../src/postgres/control/server-program.ts';

const nobody = { uid: 65_534, gid: 65_534, name: null, home: '/' };

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slotkeeper-'));
  chmodSync(folder, 0o755);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

/** What `script` prints, run as another user with what a server of his had; null = with what we have. */
async function said(script: string, environment: Readonly<Record<string, string>> | null): Promise<string> {
  const file = join(folder, 'said');
  const outputFd = openSync(file, 'w');
  const others = { limits: ['--nofile=1000:1000'], oomScoreAdj: '', logFile: null, unit: null };
  const like = environment === null ? null : { environment, ...others };
  const child = spawnProgram({ file: '/bin/sh', args: ['-c', script], user: nobody, like, outputFd });
  await once(child, 'exit');
  closeSync(outputFd);
  return readFileSync(file, 'utf8').trim();
}

test.runIf(process.geteuid?.() === 0)('a program has the variables of the server before it', async () => {
  const key = `it's "a" $key\nwith \\ lines`;
  const script = 'id -u; ulimit -n; echo "${SLOTKEEPER_VARIABLES-none}"; printf %s "$KEY"';
  expect(await said(script, { PATH: '/usr/bin:/bin', KEY: key })).toBe(`65534\n1000\nnone\n${key}`);
});

test.runIf(process.geteuid?.() === 0)('what the server’s user put into them is not done as root', async () => {
  writeFileSync(join(folder, 'prlimit'), `#!/bin/sh\n/usr/bin/id -u > ${folder}/done-as\n`, { mode: 0o755 });
  await said('true', { PATH: `${folder}:/usr/bin:/bin` });
  expect(() => readFileSync(join(folder, 'done-as'), 'utf8')).toThrow(/ENOENT/);
});

test.runIf(process.geteuid?.() === 0)('a program has no temporary folder that its user cannot enter', async () => {
  const inner = join(folder, 'inner');
  mkdirSync(inner, { mode: 0o755 });
  vi.stubEnv('TMPDIR', inner);
  expect(await said('printf %s "$TMPDIR"', null)).toBe(inner);
  chmodSync(inner, 0o700);
  expect(await said('printf %s "${TMPDIR-none}"', null)).toBe('none');
});

test('another user gets to a folder only where every folder above it lets him in', () => {
  const other = { ...nobody, uid: (process.geteuid?.() ?? 0) + 1 };
  const inner = join(folder, 'inner');
  mkdirSync(inner, { mode: 0o755 });
  expect(mayReach(other, inner)).toBe(true);
  chmodSync(folder, 0o700);
  expect(mayReach(other, inner)).toBe(false);
});
