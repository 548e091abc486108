import { spawn } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { PassThrough } from 'node:stream';
import { firstValueFrom, Subscription, VirtualTimeScheduler } from 'rxjs';
import { expect, test, vi } from 'vitest';
import { createLifeline, type LifelineSettings } from '../../../src/manage/lifeline/lifeline.ts';
import { asLine } from '../../../src/manage/lifeline/message.ts';

vi.mock('node:child_process');

const failures = {
  ENOMEM: () => {
    throw new Error('spawn ENOMEM');
  },
  // Node.js returns a child without pipes.
  EMFILE: () => {
    const child = new EventEmitter();
    process.nextTick(() => child.emit('error', new Error('spawn EMFILE')));
    return child;
  },
};

test.each(Object.entries(failures))('a start that fails with %s is reported and retried', async (code, fail) => {
  vi.mocked(spawn)
    .mockReset()
    .mockImplementation(fail as never);
  const scheduler = { schedule: vi.fn<(retry: () => void) => Subscription>(() => new Subscription()) };
  const settings = { clock: { scheduler }, report: () => undefined, watchdog: { mode: 'off' } };
  const lifeline = createLifeline(settings as unknown as LifelineSettings);

  const change = await firstValueFrom(lifeline.problems$, { defaultValue: null });
  expect(change).toMatchObject({ present: true, problem: { code: 'lifeline_unavailable' } });
  expect(change?.problem.what).toContain(code);
  await expect(lifeline.guard({ kind: 'none' })).rejects.toThrow('the lifeline is not running');
  scheduler.schedule.mock.lastCall![0]();
  expect(spawn).toHaveBeenCalledTimes(2);
});

function silentLifeline() {
  const [stdin, stdout] = [new PassThrough(), new PassThrough()].map((pipe) => Object.assign(pipe, { unref: vi.fn() }));
  const child = Object.assign(new EventEmitter(), { stdin, stdout, unref: vi.fn(), kill: vi.fn() });
  vi.mocked(spawn)
    .mockReset()
    .mockReturnValue(child as never);
  const scheduler = new VirtualTimeScheduler();
  const settings = { clock: { scheduler }, report: () => undefined, watchdog: { mode: 'off' } };
  const changes: unknown[] = [];
  const keep = (change: unknown) => changes.push(change);
  createLifeline(settings as unknown as LifelineSettings).problems$.subscribe({ next: keep, error: keep });
  const runUntil = (ms: number) => {
    scheduler.maxFrames = ms;
    scheduler.flush();
  };
  return { child, changes, runUntil };
}

test('a lifeline that hangs at its start is killed, although it has nothing to guard', () => {
  const { child, runUntil } = silentLifeline();
  runUntil(8_000);
  expect(child.kill).not.toHaveBeenCalled();
  runUntil(9_000);
  expect(child.kill).toHaveBeenCalledWith('SIGKILL');
});

test('a lifeline of an earlier release, which only answers requests, is neither killed nor reported', () => {
  const { child, changes, runUntil } = silentLifeline();
  runUntil(8_000);
  const stdin = child.stdin!;
  expect(String(stdin.read(stdin.readableLength))).toContain('"kind":"guard","number":1');
  child.stdout!.emit('data', asLine({ kind: 'in_force', number: 1 }));
  runUntil(60_000);
  expect(child.kill).not.toHaveBeenCalled();
  expect(changes).toEqual([]);
});

test('a refusal does not count as an answer', () => {
  const { child, changes, runUntil } = silentLifeline();
  runUntil(8_000);
  child.stdout!.emit('data', asLine({ kind: 'refused', number: 1, why: 'it could not be started' }));
  runUntil(10_000);
  expect(changes).toMatchObject([{ present: true }]);
});
