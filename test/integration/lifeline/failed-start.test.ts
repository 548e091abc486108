import { spawn } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { firstValueFrom, Subscription } from 'rxjs';
import { expect, test, vi } from 'vitest';
import { createLifeline, type LifelineSettings } from '../../../src/lifeline/lifeline.ts';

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
