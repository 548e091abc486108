// An operator who runs the first printed step, and ignores every "make sure that", does no harm and repairs the cluster.

import path from 'node:path';
import { expect, test } from 'vitest';
import { runSeeds, summary } from '../many-seeds.ts';
import { seedsOf } from '../seed-range.ts';
import { isCiSelection } from '../../support/extent.ts';
import { premises } from './properties.ts';
import { explainAdvice, runAdviceSeed } from './run-advice-seed.ts';

// SLOTKEEPER_ADVICE_SEED=n replays one history, SLOTKEEPER_ADVICE_SEEDS=n runs the seeds from 1 to n, and m-n those from m to n.
const wantedSeed = process.env['SLOTKEEPER_ADVICE_SEED'];
const wantedSeeds = process.env['SLOTKEEPER_ADVICE_SEEDS'];

const usualSeeds = isCiSelection ? 30 : 60;
/** Each of these has found harmful advice. A change of the simulator gives them other histories. */
const formerFailures = [790, 990, 1335, 1506, 1670, 1861, 2031];
/** Each premise must hold in at least one of so many histories. */
const premiseEvery = usualSeeds;

if (wantedSeed !== undefined) {
  test(`advice: the operator of seed ${wantedSeed} repairs the cluster`, { timeout: 0 }, async () => {
    const report = await runAdviceSeed(Number(wantedSeed));
    if (report.failure !== null) expect.fail([...report.lastLines, '', explainAdvice(report)].join('\n'));
  });
} else {
  test('advice: the operator repairs every cluster, and does no harm', { timeout: 0 }, async () => {
    const seeds = seedsOf(wantedSeeds ?? String(usualSeeds));
    const done = await runSeeds(seeds, path.join(import.meta.dirname, 'advice-seed-process.ts'));
    const counts = [...done.counts].filter(([what]) => /^(premise:|step) /.test(what)).sort();
    console.info(`advice: ${summary(done)}`);
    console.info(counts.map(([what, times]) => `${String(times).padStart(8)} ${what}`).join('\n'));
    if (done.violation !== null) expect.fail(done.violation);
    const least = Math.floor(done.seeds / premiseEvery);
    expect(Object.values(premises).filter((premise) => (done.counts.get(premise) ?? 0) < least)).toEqual([]);
  });

  test.each(formerFailures)('advice: the operator of seed %i does no harm', { timeout: 0 }, async (seed) => {
    const report = await runAdviceSeed(seed);
    expect(report.failure === null ? null : explainAdvice(report)).toBeNull();
  });
}
