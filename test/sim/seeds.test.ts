import { expect, test } from 'vitest';
import { isCiSelection, isQuick } from '../support/extent.ts';
import { rarePremises, sweepSizes, sweepSizesInCi } from './invariants.ts';
import { runSeeds, summary } from './many-seeds.ts';
import { explain, runSeed } from './run-seed.ts';
import { seedsOf } from './seed-range.ts';

// SLOTKEEPER_SEED=n replays one history, SLOTKEEPER_SEEDS=n runs the seeds from 1 to n, and m-n those from m to n.
const wantedSeed = process.env['SLOTKEEPER_SEED'];
const wantedSeeds = process.env['SLOTKEEPER_SEEDS'];

/** Without a wish. Seeds are the same everywhere; more of them are run by SLOTKEEPER_SEEDS=10000 npm test -- sim. */
const usual = isQuick ? 60 : (isCiSelection ? sweepSizesInCi : sweepSizes).slots;

if (wantedSeed !== undefined) {
  test(`seed ${wantedSeed} breaks no rule`, { timeout: 0 }, async () => {
    const report = await runSeed(Number(wantedSeed));
    if (report.violation !== null) expect.fail(explain(report));
  });
} else {
  test('no history breaks a rule', { timeout: 0 }, async () => {
    const seeds = seedsOf(wantedSeeds ?? String(usual));
    const done = await runSeeds(seeds);
    console.info(summary(done));
    if (done.violation !== null) expect.fail(done.violation);
    if (done.seeds >= sweepSizesInCi.slots) expect(rarePremises('slots', done.counts, done.seeds)).toEqual([]);
  });

  test('the same seed does the same, in this process and in another', { timeout: 0 }, async () => {
    const [first, second, other] = [await runSeed(2), await runSeed(2), await runSeed(1)];
    expect(second.digest).toBe(first.digest);
    expect(other.digest).not.toBe(first.digest);
    const { digests } = await runSeeds({ from: 1, to: 2 });
    expect(digests.get(2)).toBe(first.digest);
    expect(digests.get(1)).toBe(other.digest);
  });
}
