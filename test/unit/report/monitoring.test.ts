import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { problemEntries } from '../../../src/domain/runbook/problems.ts';
import { slotReasonEntries } from '../../../src/domain/runbook/slot-reasons.ts';
import { metrics } from '../../../src/report/metrics/metrics.ts';
import { alertRules, alertsDocument } from '../../../src/report/monitoring/alerts.ts';
import { dashboardDocument } from '../../../src/report/monitoring/dashboard.ts';

const textOf = (file: string): string => readFileSync(new URL(`../../../docs/${file}`, import.meta.url), 'utf8');
const known = new Set(metrics.map(({ name }) => name));
const unknownIn = (text: string): readonly string[] =>
  (text.match(/\b(?:patroni|slotkeeper)_\w+/g) ?? []).filter((name) => !known.has(name));

test('a metric that is gone would be missed', () => {
  expect(unknownIn('slotkeeper_slot_gone == 1 and patroni_primary == 1')).toEqual(['slotkeeper_slot_gone']);
});

describe('alerts', () => {
  test('are in the file as they are declared', () => {
    // slotkeeper metrics alerts > docs/monitoring/alerts.yml
    expect(textOf('monitoring/alerts.yml')).toBe(alertsDocument());
  });

  const entries = new Set([...textOf('runbook.md').matchAll(/^### (\w+)$/gm)].map(([, code]) => code));

  test.each(alertRules)('$alert uses metrics that are there, and leads to an entry that is there', (rule) => {
    const { expr, annotations } = rule;
    expect(unknownIn(expr)).toEqual([]);
    const codes = [...expr.matchAll(/code!?[=~]+"([^"]+)"/g)].flatMap(([, some = '']) => some.split('|'));
    const declared = expr.startsWith('slotkeeper_slot_reason') ? slotReasonEntries : problemEntries;
    expect(codes.filter((code) => !(code in declared))).toEqual([]);
    const [page, code = ''] = annotations.runbook_url.split('#');
    expect(page).toContain('label "runbook"');
    // The last one is about whatever problem there is.
    const linked = code === '{{ $labels.code }}' ? Object.keys(problemEntries) : [code];
    expect(linked.filter((one) => !entries.has(one))).toEqual([]);
  });

  test.each(alertRules)('$alert names what it is about, and says what to do', ({ annotations }) => {
    expect(annotations.summary).toMatch(/\{\{ \$labels\.\w+ \}\}/);
    expect(annotations.description).not.toBe('');
  });
});

describe('the dashboard', () => {
  test('is in the file as it is declared', () => {
    // slotkeeper metrics dashboard > docs/monitoring/dashboard.json
    expect(textOf('monitoring/dashboard.json')).toBe(dashboardDocument());
  });

  test('draws only metrics that are there, each with its description', () => {
    const { panels } = JSON.parse(dashboardDocument()) as {
      readonly panels: readonly {
        readonly description: string;
        readonly targets: readonly { readonly expr: string }[];
      }[];
    };
    expect(panels.flatMap(({ targets }) => targets.flatMap(({ expr }) => unknownIn(expr)))).toEqual([]);
    expect(panels.filter(({ description }) => description === '')).toEqual([]);
  });
});
