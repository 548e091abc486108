import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { serviceManager } from '../../../src/report/service/service-manager.ts';
import { eventually } from '../../support/eventually.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slotkeeper-'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

/** A program in the place of systemd's, which writes down what it is called with, and takes its time. */
function standIn(script: string): void {
  writeFileSync(join(folder, 'systemd-notify'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env['PATH'] ?? ''}`);
}

function told(): readonly string[] {
  try {
    return readFileSync(join(folder, 'told'), 'utf8').trim().split('\n');
  } catch {
    return [];
  }
}

test('one message at a time, the newest state next, and nothing after the end', async () => {
  standIn(`echo "$NOTIFY_SOCKET $*" >> '${folder}/told'; sleep 0.2`);
  const troubles: string[] = [];
  const manager = serviceManager('/run/socket', (why) => troubles.push(why));
  manager.tell({ phase: 'ready' });
  manager.tell({ status: 'standby' });
  manager.tell({ status: 'primary of it all' });
  manager.tell({ phase: 'stopping' });
  manager.tell({ phase: 'ready' });
  const wanted = ['/run/socket READY=1', '/run/socket STOPPING=1 STATUS=primary of it all'];
  await eventually(() => told().length === wanted.length, { what: 'both messages' });
  expect(told()).toEqual(wanted);
  expect(troubles).toEqual([]);
});

test('what cannot be sent is told once', async () => {
  standIn(`echo "$*" >> '${folder}/told'; echo refused >&2; exit 1`);
  const troubles: string[] = [];
  const manager = serviceManager('/run/socket', (why) => troubles.push(why));
  for (const [at, status] of ['one', 'two', 'three'].entries()) {
    manager.tell({ status });
    await eventually(() => told().length === at + 1, { what: `the status ${status}` });
  }
  expect(troubles).toEqual([expect.stringContaining('refused')]);
});

test('a missing program does no harm', async () => {
  vi.stubEnv('PATH', folder);
  const troubles: string[] = [];
  serviceManager('/run/socket', (why) => troubles.push(why)).tell({ phase: 'ready' });
  await eventually(() => troubles.length > 0, { what: 'the trouble' });
  expect(troubles[0]).toContain('systemd-notify');
});
