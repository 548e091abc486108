import { randomUUID } from 'node:crypto';
import { Server } from 'node:net';
import process from 'node:process';
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { alone, lockOnHost } from '../../src/process/alone.ts';

test.runIf(process.platform === 'linux')('work of the same name does not overlap, also after an error', async () => {
  const name = randomUUID();
  const steps: string[] = [];
  const work = async () => {
    steps.push('begin');
    await setImmediate();
    steps.push('end');
    throw new Error('failed');
  };
  await Promise.allSettled([1, 2, 3].map(() => alone(name, 30_000, work)));
  expect(steps).toEqual(['begin', 'end', 'begin', 'end', 'begin', 'end']);
});

test('a lock that is never released only delays the work', async () => {
  const name = randomUUID();
  await expect(alone(name, 40, () => alone(name, 40, () => Promise.resolve('done')))).resolves.toBe('done');
});

test.runIf(process.platform === 'linux')('a lock that cannot be taken is an error, except for alone', async () => {
  const listen = vi.spyOn(Server.prototype, 'listen').mockImplementation(function (this: Server) {
    process.nextTick(() => this.emit('error', Object.assign(new Error('too many open files'), { code: 'EMFILE' })));
    return this;
  });
  onTestFinished(() => listen.mockRestore());
  await expect(lockOnHost(randomUUID(), 0)).rejects.toThrow('too many open files');
  await expect(alone(randomUUID(), 0, () => Promise.resolve('done'))).resolves.toBe('done');
});
