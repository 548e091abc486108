import { z } from 'zod';
import { contenderNames } from './contenders.ts';

/** `over`: the measurement was given up at this value. */
const sample = z.union([z.number(), z.object({ over: z.number() })]);
export type Sample = z.infer<typeof sample>;

const figures = [
  ...['withoutWrites', 'election', 'rejoin', 'failovers', 'twoPrimaries', 'repeated', 'missing', 'lost'],
  ...['lag', 'newSlot', 'setup', 'agentsCpu', 'primaryCpu', 'standbyCpu', 'memory', 'consulWrites'],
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
  contender: z.enum(contenderNames),
  figures: z.partialRecord(z.enum(figures), z.array(sample).readonly()),
  /** Why some or all figures are absent. */
  failure: z.string().optional(),
  /** What a reader of the figures must know. */
  remark: z.string().optional(),
  /** What the lab's verdict objected to. */
  findings: z.array(z.string()).readonly().optional(),
  logs: z.string().optional(),
  /** Whether other clusters could run at the same time. */
  inParallel: z.boolean(),
  load: z.number(),
  environment,
});
export type Result = z.infer<typeof result>;

export type Measured = Pick<Result, 'figures' | 'failure' | 'remark' | 'findings' | 'logs'>;

export interface Spread {
  readonly least: Sample;
  readonly median: Sample;
  readonly most: Sample;
}

export function valueOf(sample: Sample): number {
  return typeof sample === 'number' ? sample : sample.over;
}

export function samplesOf(results: readonly Result[], figure: Figure): Sample[] {
  return results.flatMap(({ figures }) => figures[figure] ?? []);
}

/** Null without samples. A median that depends on a sample that was given up is only a lower bound, too. */
export function spreadOf(samples: readonly Sample[]): Spread | null {
  if (samples.length === 0) return null;
  const sorted = samples.toSorted((a, b) => valueOf(a) - valueOf(b));
  const [lower, upper] = [sorted[(sorted.length - 1) >> 1]!, sorted[sorted.length >> 1]!];
  const middle = (valueOf(lower) + valueOf(upper)) / 2;
  const median = typeof lower === 'number' && typeof upper === 'number' ? middle : { over: middle };
  return { least: sorted[0]!, median, most: sorted.at(-1)! };
}

/** Two decimals below 1, one below 100; a count has none, unless it is the mean of two. */
export function formatSample(sample: Sample, isCount = false): string {
  const value = valueOf(sample);
  const digits = value >= 99.95 ? 0 : isCount || value >= 0.995 ? 1 : 2;
  const text = value.toLocaleString('en-US', {
    minimumFractionDigits: isCount || typeof sample !== 'number' ? 0 : digits,
    maximumFractionDigits: digits,
  });
  return typeof sample === 'number' ? text : `over ${text}`;
}

/** What slotkeeper must never do. The other contenders are only measured. */
export function defectsIn(results: readonly Result[]): string[] {
  return results
    .filter(({ contender }) => contender === 'slotkeeper' || contender === 'slotkeeper-fast')
    .flatMap((one) => {
      const has = (figure: Figure): boolean => samplesOf([one], figure).some((sample) => valueOf(sample) > 0);
      return [
        ...(one.failure === undefined ? [] : [one.failure]),
        ...(has('missing') ? ['the consumer missed rows'] : []),
        ...(has('lost') ? ['acknowledged rows were lost'] : []),
        ...(has('twoPrimaries') ? ['two servers accepted writes'] : []),
      ].map((text) => `${one.contender}, ${one.row}: ${text}`);
    });
}
