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

function failListening(code: string, message: string): void {
  const listen = vi.spyOn(Server.prototype, 'listen').mockImplementation(function (this: Server) {
    process.nextTick(() => this.emit('error', Object.assign(new Error(message), { code })));
    return this;
  });
  onTestFinished(() => listen.mockRestore());
}

test.each(['EACCES', 'EPERM', 'EAFNOSUPPORT'])('a host that denies the socket with %s has no lock', async (code) => {
  failListening(code, 'denied');
  await expect(lockOnHost(randomUUID(), 0)).resolves.toBeTypeOf('function');
});

test.runIf(process.platform === 'linux')('a lock that cannot be taken is an error, except for alone', async () => {
  failListening('EMFILE', 'too many open files');
  await expect(lockOnHost(randomUUID(), 0)).rejects.toThrow('too many open files');
  await expect(alone(randomUUID(), 0, () => Promise.resolve('done'))).resolves.toBe('done');
});
