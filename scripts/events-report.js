// A reporter for vitest: what each event has cost the consumer of a slot, for `npm run test:events`. Printed at the end as the table
// of development/benchmarks.md.

const heads = ['event', 'PostgreSQL', 'slot by', 'rows missing', 'rows repeated', 'seconds without changes'];

export default class EventsReport {
  onTestRunEnd(modules) {
    const costs = modules
      .flatMap((module) => [...module.children.allTests()])
      .flatMap((test) => test.meta().event ?? []);
    const rows = costs.map(({ event, postgres, method, acknowledged, missing, repeated, silentMs }) => [
      event,
      postgres,
      method.replace('file_copy', 'file copy'),
      `${missing} of ${acknowledged}`,
      `${repeated}`,
      (silentMs / 1_000).toFixed(1),
    ]);
    for (const row of [heads, heads.map(() => '---'), ...rows]) console.log(`| ${row.join(' | ')} |`);
  }
}
