import { Counter, Gauge, Registry } from 'prom-client';
import type { Outcome } from '../../domain/action.ts';
import type { AnswerContext } from '../http/answer.ts';
import { type Metric, type MetricSource, single } from './metric.ts';
import { patroniMetrics } from './patroni-metrics.ts';
import { slotkeeperMetrics } from './slotkeeper-metrics.ts';

/** What the agent itself costs. */
const processMetrics: readonly Metric[] = [
  single('gauge', 'slotkeeper_process_resident_memory_bytes', 'Resident memory of the agent (RSS).', () =>
    process.memoryUsage.rss(),
  ),
  single(
    'gauge',
    'slotkeeper_process_heap_bytes',
    'JavaScript heap in use by the agent.',
    () => process.memoryUsage().heapUsed,
  ),
  single('counter', 'slotkeeper_process_cpu_seconds_total', 'CPU time of the agent, user and system.', () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000_000;
  }),
  single('gauge', 'slotkeeper_process_uptime_seconds', 'Time since the agent was started.', () => process.uptime()),
];

const certificateMetrics: readonly Metric[] = [
  {
    name: 'slotkeeper_certificate_expiry_timestamp_seconds',
    help: 'When each certificate in use expires, in seconds since 1970.',
    type: 'gauge',
    labels: ['setting'],
    samples: ({ certificates }) =>
      certificates.map(({ setting, notAfterMs }) => ({ labels: { setting }, value: notAfterMs / 1_000 })),
  },
];

/** Counts how actions end; everything else on the page follows from the newest turn. */
export interface OutcomeTally {
  readonly count: (outcome: Outcome) => void;
  /** `<action> <done|failed|refused>` → how often. */
  readonly counts: ReadonlyMap<string, number>;
}

export function outcomeTally(): OutcomeTally {
  const counts = new Map<string, number>();
  return {
    counts,
    count: (outcome) => {
      const action = outcome.kind === 'done' ? outcome.done.action : outcome.action;
      const ending = outcome.kind === 'done' ? 'done' : outcome.failure.refused ? 'refused' : 'failed';
      const name = `${action.kind} ${ending}`;
      counts.set(name, (counts.get(name) ?? 0) + 1);
    },
  };
}

/** Everything on the page for Prometheus. */
export const metrics: readonly Metric[] = [
  ...patroniMetrics,
  ...slotkeeperMetrics,
  ...certificateMetrics,
  ...processMetrics,
];

/**
 * The page for Prometheus: Patroni's metrics under Patroni's names, and slotkeeper's own. Every sample has the labels
 * `scope` and `name`. Built anew from the moment for each request, so that what is gone (a slot, a problem) is gone here.
 */
export async function metricsPage(
  moment: AnswerContext,
  tally: OutcomeTally,
  certificates: MetricSource['certificates'] = [],
): Promise<{ readonly contentType: string; readonly text: string }> {
  const registry = new Registry();
  const { scope, name } = moment.turn.view.self;
  const source: MetricSource = {
    moment,
    view: moment.turn.view,
    plan: moment.turn.plan,
    outcomes: tally.counts,
    certificates,
  };
  for (const metric of metrics) {
    const settings = {
      name: metric.name,
      help: metric.help,
      labelNames: ['scope', 'name', ...(metric.labels ?? [])],
      registers: [registry],
    };
    const write = writerOf(metric, settings);
    for (const { labels = {}, value } of metric.samples(source)) write({ scope, name, ...labels }, value);
  }
  return { contentType: registry.contentType, text: await registry.metrics() };
}

function writerOf(
  { type }: Metric,
  settings: { name: string; help: string; labelNames: string[]; registers: Registry[] },
): (labels: Readonly<Record<string, string>>, value: number) => void {
  if (type === 'gauge') {
    const gauge = new Gauge(settings);
    return (labels, value) => gauge.set(labels, value);
  }
  const counter = new Counter(settings);
  return (labels, value) => counter.inc(labels, value);
}
