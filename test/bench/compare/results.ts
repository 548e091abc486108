import { z } from 'zod';
import { valueOf, type Sample } from '../../support/figures/statistics.ts';
import { phaseFigures } from './busy/rows.ts';
import { allContenderNames } from './contenders.ts';

const sample = z.union([z.number(), z.object({ over: z.number() })]);

const agentFigures = ['agentsCpu', 'leaderAgentCpu', 'standbyAgentCpu', 'pss', 'consulWrites'] as const;
export type AgentFigure = (typeof agentFigures)[number];

const figures = [
  ...['withoutWrites', 'election', 'rejoin', 'failovers', 'twoPrimaries', 'repeated', 'missing', 'lost'],
  ...['lag', 'newSlot', 'setup', 'primaryCpu', 'standbyCpu'],
  ...['phantom', 'survived', 'reported', 'stall', 'resumed', 'copy', 'inCatalog', 'alerted', 'alert'],
  'slotWait',
  ...phaseFigures,
  ...agentFigures,
  ...agentFigures.map((name) => `${name}Late` as const),
] as const;
export type Figure = (typeof figures)[number];

const environment = z.object({
  command: z.string(),
  hardware: z.string(),
  versions: z.array(z.string()).readonly(),
});
export type Environment = z.infer<typeof environment>;

/** One line of results.jsonl: one run of one row. Times are in seconds. */
export const result = z.object({
  row: z.string(),
  contender: z.enum(allContenderNames),
  figures: z.partialRecord(z.enum(figures), z.array(sample).readonly()),
  /** Why some or all figures are absent. */
  failure: z.string().optional(),
  /** What a reader of the figures must know. */
  remark: z.string().optional(),
  /** What the lab's verdict objected to, or the text that reported a situation. */
  findings: z.array(z.string()).readonly().optional(),
  logs: z.string().optional(),
  /** When the figures that end in `Late` were measured. */
  lateMinutes: z.number().optional(),
  /** The machine's load during the run. */
  meanLoad: z.number(),
  environment,
});
export type Result = z.infer<typeof result>;

export type Measured = Pick<Result, 'figures' | 'failure' | 'remark' | 'findings' | 'logs' | 'lateMinutes'>;

export function samplesOf(results: readonly Result[], figure: Figure): Sample[] {
  return results.flatMap(({ figures }) => figures[figure] ?? []);
}

/** What slotkeeper must never do. A situation may cost rows, but only if that is reported. The other contenders are only measured. */
export function defectsIn(results: readonly Result[]): string[] {
  return results
    .filter(({ contender }) => /^(slotkeeper|observe|beside)/.test(contender))
    .flatMap((one) => {
      const has = (figure: Figure): boolean => samplesOf([one], figure).some((sample) => valueOf(sample) > 0);
      return [
        ...(one.failure === undefined ? [] : [one.failure]),
        ...(has('missing') && !has('reported') ? ['the consumer missed rows'] : []),
        ...(has('lost') ? ['acknowledged rows were lost'] : []),
        ...(has('twoPrimaries') ? ['two servers accepted writes'] : []),
      ].map((text) => `${one.contender}, ${one.row}: ${text}`);
    });
}
