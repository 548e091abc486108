import { statSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { watchdogNeeds, watchdogObstacle, watchdogOf } from '../../../../src/manage/lifeline/watchdog.ts';

describe('the watchdog, a plain file in its place', () => {
  let folder: string;
  let said: string[];
  beforeEach(async () => {
    said = [];
    vi.useFakeTimers({ now: 0, toFake: ['setInterval', 'clearInterval', 'Date'] });
    folder = await mkdtemp(join(tmpdir(), 'slotkeeper-watchdog-'));
    await mkdir(join(folder, 'watchdog0'));
    await writeFile(join(folder, 'watchdog'), '');
    await withTimeout('5\n');
  });
  afterEach(async () => {
    vi.useRealTimers();
    await rm(folder, { recursive: true, force: true });
  });

  const withTimeout = (text: string) => writeFile(join(folder, 'watchdog0', 'timeout'), text);
  const written = () => readFile(join(folder, 'watchdog'), 'utf8');
  const open = (mode: 'off' | 'automatic' | 'required', name = 'watchdog') =>
    watchdogOf(
      { mode, device: join(folder, name) },
      (text) => said.push(text),
      folder,
      () => Date.now(),
    );

  /** Lets time pass, and returns when a device with this timeout would reset the machine. */
  function resetAtMs(timeoutMs: number, forMs: number): number {
    let fedAtMs = Date.now();
    for (const endMs = Date.now() + forMs; Date.now() < endMs;) {
      const { size } = statSync(join(folder, 'watchdog'));
      vi.advanceTimersByTime(50);
      if (statSync(join(folder, 'watchdog')).size > size) fedAtMs = Date.now();
    }
    return fedAtMs + timeoutMs;
  }

  test.each([1, 5, 8, 9])('fires after the fence and before a successor, with a timeout of %i s', async (seconds) => {
    await withTimeout(`${seconds}\n`);
    const watchdog = open('required');
    expect(await watchdog.refusal(9_000)).toBeNull();
    watchdog.guardUntil(9_000);
    const atMs = resetAtMs(seconds * 1_000, 20_000);
    expect(atMs).toBeGreaterThan(9_500);
    expect(atMs).toBeLessThan(10_000);
    expect(watchdog.fenceByMs()).toBeGreaterThanOrEqual(9_000);
  });

  test('brings the fence forward if a renewal comes too late to feed it', async () => {
    const watchdog = open('required');
    await watchdog.refusal(9_000);
    watchdog.guardUntil(9_000);
    const atMs = resetAtMs(5_000, 8_000);
    const before = await written();
    watchdog.guardUntil(11_000);
    expect(await written()).toBe(before);
    expect(watchdog.fenceByMs()).toBeLessThan(atMs - 500);
  });

  test('is fed after a fence, and disarmed when it is closed', async () => {
    const watchdog = open('required');
    await watchdog.refusal(9_000);
    watchdog.guardUntil(Infinity);
    expect(resetAtMs(5_000, 20_000)).toBe(25_000);
    watchdog.close();
    watchdog.guardUntil(Infinity);
    vi.advanceTimersByTime(1_000);
    watchdog.close();
    expect((await written()).slice(-2)).toBe('\0V');
  });

  test('asks for its safety margin only if it is usable', async () => {
    const needs = (mode: 'automatic' | 'required', safetyMargin: number, name = 'watchdog') =>
      watchdogNeeds({ mode, device: join(folder, name), safetyMargin }, folder);
    expect(await needs('required', 3)).toEqual({ timeoutMs: 5_000, marginMs: 3_000 });
    expect(await needs('automatic', -1)).toEqual({ timeoutMs: 0, marginMs: 'half' });
    expect(await needs('automatic', 3, 'missing')).toBeNull();
  });

  test('can be checked without arming it', async () => {
    expect(await watchdogObstacle(join(folder, 'watchdog'), 5_000, folder)).toBeNull();
    expect(await watchdogObstacle(join(folder, 'watchdog'), 4_000, folder)).toContain('wdctl --settimeout 4');
    expect(await watchdogObstacle(join(folder, 'missing'), 5_000, folder)).toContain('cannot be used');
    expect(await written()).toBe('');
  });

  test('required: one that comes too late, or is not there, refuses the guard', async () => {
    await withTimeout('60\n');
    expect(await open('required').refusal(8_900)).toMatch(
      /60 s, is longer than the lease allows: wdctl --settimeout 8 /,
    );
    expect(await written()).toBe('V');
    expect(await open('required', 'watchdog1').refusal(9_000)).toMatch(/watchdog1 cannot be used: ENOENT/);
    await withTimeout('junk');
    expect(await open('required').refusal(9_000)).toMatch(/its timeout is "junk"/);
  });

  test('automatic: late is better than never, and it says so', async () => {
    await withTimeout('60\n');
    const watchdog = open('automatic');
    expect(await watchdog.refusal(9_000)).toBeNull();
    watchdog.guardUntil(9_000);
    expect(await written()).toBe('\0');
    expect(said).toEqual([expect.stringContaining('longer than the lease allows')]);
    await withTimeout('junk');
    expect(await open('automatic').refusal(9_000)).toBeNull();
    expect(said.at(-1)).toContain('cannot be used');
  });

  test('automatic: a machine that has none is told nothing about it', async () => {
    expect(await open('automatic', 'watchdog1').refusal(9_000)).toBeNull();
    expect(said).toEqual([]);
  });

  test('off: is left alone', async () => {
    const watchdog = open('off');
    expect(await watchdog.refusal(9_000)).toBeNull();
    watchdog.guardUntil(9_000);
    watchdog.close();
    expect(await written()).toBe('');
  });
});
