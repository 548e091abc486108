import { metrics } from '../metrics.ts';

/** One panel. A metric determines what it draws, its description and its unit. */
interface Panel {
  readonly title: string;
  readonly type: 'timeseries' | 'stat' | 'table';
  readonly metric: string;
  /** The query, from the metric with the labels of the chosen cluster. */
  readonly query?: (metric: string) => string;
  readonly legend: string;
}

const rate = (metric: string): string => `rate(${metric}[5m])`;

/** The most urgent first, two in a row. */
export const panels: readonly Panel[] = [
  {
    title: 'Primary',
    type: 'stat',
    metric: 'patroni_primary',
    query: (metric) => `${metric} == 1`,
    legend: '{{name}}',
  },
  {
    title: 'Problems (slotkeeper explain CODE)',
    type: 'table',
    metric: 'slotkeeper_problems',
    query: (metric) => `sum by (name, code, severity) (${metric})`,
    legend: '{{name}} {{code}}',
  },
  {
    title: 'Standbys that have a slot ready',
    type: 'timeseries',
    metric: 'slotkeeper_slot_verdict',
    query: () =>
      'sum by (slot) (slotkeeper_slot_verdict{scope="$scope", type="logical", verdict="ready"} and on (scope, name) patroni_replica == 1)',
    legend: '{{slot}}',
  },
  {
    title: 'Why slots are not ready (slotkeeper explain CODE)',
    type: 'table',
    metric: 'slotkeeper_slot_reason',
    query: (metric) => `sum by (slot, name, code) (${metric})`,
    legend: '{{slot}} {{name}} {{code}}',
  },
  {
    title: 'WAL that consumers have not confirmed',
    type: 'timeseries',
    metric: 'slotkeeper_slot_consumer_lag_bytes',
    query: (metric) => `${metric} unless on (scope, name) patroni_replica == 1`,
    legend: '{{slot}}',
  },
  {
    title: 'Connected consumers',
    type: 'timeseries',
    metric: 'slotkeeper_slot_consumer_connected',
    legend: '{{slot}}',
  },
  {
    title: 'Time until a slot exceeds max_slot_wal_keep_size',
    type: 'timeseries',
    metric: 'slotkeeper_slot_invalidation_seconds',
    legend: '{{slot}}',
  },
  {
    title: 'Slots on standbys behind the primary',
    type: 'timeseries',
    metric: 'slotkeeper_slot_lag_bytes',
    legend: '{{slot}} on {{name}}',
  },
  {
    title: 'Changes that consumers lost',
    type: 'timeseries',
    metric: 'slotkeeper_slot_gaps',
    query: (metric) => `max by (slot) (${metric})`,
    legend: '{{slot}}',
  },
  {
    title: 'Standbys that consumers wait for',
    type: 'timeseries',
    metric: 'slotkeeper_gate_slots',
    legend: '{{name}}',
  },
  { title: 'Timeline', type: 'timeseries', metric: 'patroni_postgres_timeline', legend: '{{name}}' },
  {
    title: 'Replayed WAL',
    type: 'timeseries',
    metric: 'patroni_xlog_replayed_location',
    query: rate,
    legend: '{{name}}',
  },
  {
    title: 'Silence of Consul',
    type: 'timeseries',
    metric: 'slotkeeper_consul_contact_age_seconds',
    legend: '{{name}}',
  },
  {
    title: 'Silence of PostgreSQL',
    type: 'timeseries',
    metric: 'slotkeeper_server_contact_age_seconds',
    legend: '{{name}}',
  },
  {
    title: 'Actions that fail',
    type: 'timeseries',
    metric: 'slotkeeper_action_failures',
    legend: '{{action}} on {{name}}',
  },
  {
    title: "The agent's memory",
    type: 'timeseries',
    metric: 'slotkeeper_process_resident_memory_bytes',
    legend: '{{name}}',
  },
];

const datasource = { type: 'prometheus', uid: '${datasource}' };

function unitOf(metric: string): string {
  if (metric.endsWith('_bytes')) return 'bytes';
  if (metric.endsWith('_seconds')) return 's';
  return metric.endsWith('_location') ? 'binBps' : 'none';
}

/** A dashboard for Grafana: `Dashboards`, `New`, `Import`. */
export function dashboardDocument(): string {
  const drawn = panels.map(({ title, type, metric, query = (it: string) => it, legend }, index) => {
    const isTable = type === 'table';
    return {
      id: index + 1,
      title,
      description: metrics.find(({ name }) => name === metric)?.help ?? '',
      type,
      datasource,
      gridPos: { h: 8, w: 12, x: (index % 2) * 12, y: Math.floor(index / 2) * 8 },
      fieldConfig: { defaults: { unit: unitOf(metric), min: 0 } },
      ...(type === 'stat' ? { options: { textMode: 'name' } } : {}),
      targets: [
        {
          refId: 'A',
          datasource,
          expr: query(`${metric}{scope="$scope"}`),
          legendFormat: legend,
          ...(isTable ? { format: 'table', instant: true } : {}),
        },
      ],
    };
  });
  const variables = [
    { name: 'datasource', label: 'Prometheus', type: 'datasource', query: 'prometheus' },
    {
      name: 'scope',
      label: 'Cluster',
      type: 'query',
      datasource,
      query: 'label_values(patroni_postgres_running, scope)',
      refresh: 2,
    },
  ];
  const dashboard = {
    uid: 'slotkeeper',
    title: 'slotkeeper',
    description: 'Made from the metrics of slotkeeper: slotkeeper metrics dashboard',
    schemaVersion: 38,
    editable: true,
    refresh: '30s',
    time: { from: 'now-3h', to: 'now' },
    templating: { list: variables },
    panels: drawn,
  };
  return `${JSON.stringify(dashboard, null, 2)}\n`;
}
