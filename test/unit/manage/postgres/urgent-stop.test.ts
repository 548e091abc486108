import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { createUrgentStop } from '../../../../src/manage/postgres/server/urgent-stop.ts';

test('work that is stuck on the disk does not block an urgent stop, and blocks later work until it ends', async () => {
  const urgent = createUrgentStop(1);
  let recover = (): void => undefined;
  const disk = new Promise<void>((resolve) => (recover = resolve));
  const start = urgent.track(new AbortController().signal, () => disk);
  await Promise.all([urgent.stopWith(() => Promise.resolve()), expect(start).rejects.toThrow('is still running')]);
  expect(() => urgent.expectNoneAbandoned()).toThrow('is still running');
  recover();
  await nextTurn();
  expect(() => urgent.expectNoneAbandoned()).not.toThrow();
});
