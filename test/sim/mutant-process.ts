import process from 'node:process';
import { restoreAll } from './breakable.ts';
import { leadMutants } from './lead/lead-mutants.ts';
import { leadScenes } from './lead/lead-scenes.ts';
import { runLeadSeed } from './lead/run-lead-seed.ts';
import { useLightAborts } from './light-abort.ts';
import { methodMutants } from './method-mutants.ts';
import type { Finding, Search } from './mutant-pool.ts';
import { mutants } from './mutants.ts';
import { runSeed } from './run-seed.ts';
import type { Violation } from './violation.ts';

// A process that breaks rules for `mutant-pool.ts`, one after the other, until its parent is gone.

type Play = (seed: number) => Promise<{ readonly violation: Violation | null }>;

function playOf(name: string): Play {
  const mutant = [...mutants, ...methodMutants].find((each) => each.name === name);
  if (mutant !== undefined) return (seed) => runSeed(seed, { sabotage: mutant.sabotage });
  const { scene, breaks, sabotage } = leadMutants.find((each) => each.name === name)!;
  breaks?.();
  return (seed) => runLeadSeed(seed, { scene: leadScenes[scene], ...(sabotage && { sabotage }) });
}

async function run({ name, first, seeds }: Search): Promise<Finding> {
  const before = process.cpuUsage();
  const cpuMs = (): number => {
    const { user, system } = process.cpuUsage(before);
    return (user + system) / 1_000;
  };
  try {
    const play = playOf(name);
    for (let seed = first; seed < first + seeds; seed += 1) {
      const { violation } = await play(seed);
      if (violation !== null) return { seed, rule: violation.rule, message: violation.message, cpuMs: cpuMs() };
    }
    return { seed: null, rule: null, message: `no violation in ${seeds} seeds`, cpuMs: cpuMs() };
  } finally {
    restoreAll();
  }
}

useLightAborts();
process.on('message', (search: Search) => {
  void run(search).then((finding) => process.send?.(finding));
});
process.on('disconnect', () => process.exit());
