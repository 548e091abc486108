import { describe, expect, it } from 'vitest';
import { lastText as last, restorePointNames } from '../../../../src/slots/postgres/backup/restore-points.ts';

const long = Array.from({ length: 3_000 }, (_, at) => ((at * at * 7_919) % 9_973).toString(36)).join();

const lastText = (names: readonly string[]) => last(names, (text) => text);

describe('a text in restore points', () => {
  it('comes out as it went in, and no name is longer than PostgreSQL allows', () => {
    for (const text of ['', 'short', long]) {
      const names = restorePointNames(text, 0x3fff_ffff);
      expect(Math.max(...names.map((name) => name.length))).toBeLessThanOrEqual(63);
      expect(lastText(['somebody else’s', ...names, 'slotkeeper:is here'])).toBe(text);
    }
  });

  it('counts only when all of it is there', () => {
    const [before, after] = [restorePointNames('before', 1), restorePointNames(long, 2)];
    expect(after.length).toBeGreaterThan(3);
    expect(lastText([...before, ...after.slice(0, -1)])).toBe('before');
    expect(lastText([...before, ...after.filter((_, at) => at !== 1)])).toBe('before');
    expect(lastText([...after.slice(1), ...before])).toBe('before');
    expect(lastText(after.slice(1))).toBeNull();
  });

  it('is the one before where its parts are of two texts', () => {
    const [before, one, other] = [
      restorePointNames('before', 1),
      restorePointNames(long, 2),
      restorePointNames(`${long}, and more`, 2),
    ];
    const mixed = one.map((name, at) => (at % 2 === 0 ? name : (other[at] ?? '')));
    expect(last([...before, ...mixed], (text) => (text === 'before' ? text : expect.fail('not whole')))).toBe('before');
  });

  it('may be written again under the same mark', () => {
    const names = restorePointNames(long, 2);
    expect(lastText([...names.slice(0, 2), ...names])).toBe(long);
  });
});
