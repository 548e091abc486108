import { metrics } from '../../report/metrics/metrics.ts';
import { alertsDocument } from '../../report/monitoring/alerts.ts';
import { dashboardDocument } from '../../report/monitoring/dashboard.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { left, tableLines } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';

/**
 * `slotkeeper metrics`: what an agent gives Prometheus, alerts for it as a file of rules, or a dashboard for Grafana. `null` =
 * the metrics.
 */
export function showMetrics(document: 'alerts' | 'dashboard' | null, terminal: Terminal): ExitCode {
  if (document !== null) {
    terminal.out((document === 'alerts' ? alertsDocument() : dashboardDocument()).trimEnd());
    return exitCodes.ok;
  }
  const columns = ['Metric', 'Type', 'Labels', 'Meaning'].map(left);
  const rows = metrics.map(({ name, type, labels = [], help }) => [name, type, labels.join(', '), help]);
  for (const line of tableLines({ title: 'Every metric has the labels scope and name', columns, rows }, terminal)) {
    terminal.out(line);
  }
  return exitCodes.ok;
}
