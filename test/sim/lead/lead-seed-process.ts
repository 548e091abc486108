import process from 'node:process';
import { useLightAborts } from '../light-abort.ts';
import type { RangeReport, SeedRange } from '../seed-range.ts';
import { Tally } from '../tally.ts';
import { wantedScene } from './lead-scenes.ts';
import { explainLead, runLeadSeed } from './run-lead-seed.ts';

// A process that runs ranges of seeds for `many-seeds.ts`, one after the other, until its parent is gone.

type Question = SeedRange & { readonly scene?: string };

async function run({ from, to, scene: name }: Question): Promise<RangeReport> {
  const scene = wantedScene(name);
  const digests: string[] = [];
  const tally = new Tally();
  let violation: RangeReport['violation'] = null;
  for (let seed = from; seed <= to && violation === null; seed += 1) {
    const report = await runLeadSeed(seed, { scene });
    digests.push(report.digest);
    tally.add(report.counts);
    if (report.violation !== null) violation = { seed, explanation: explainLead(report) };
  }
  const { user, system } = process.cpuUsage();
  return { digests, violation, cpuMs: (user + system) / 1_000, counts: [...tally.counts] };
}

useLightAborts();
process.on('message', (range: Question) => {
  void run(range).then((report) => process.send?.(report));
});
process.on('disconnect', () => process.exit());
