import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { describeError } from '../../src/base/errors.ts';
import { alertRules } from '../../src/report/monitoring/alerts.ts';
import { promtool } from '../sandbox/promtool.ts';
import { run } from '../sandbox/run.ts';

type Labels = Readonly<Record<string, string>>;
type Series = readonly [name: string, labels: Labels, value: number];

const job = 'slotkeeper';
const onAlpha = { job, instance: 'alpha:8008', scope: 'shop', name: 'alpha' };
const onBeta = { job, instance: 'beta:8008', scope: 'shop', name: 'beta' };
const orders = { slot: 'orders', type: 'logical' };

const runbook = 'http://alpha:8008/runbook';

/** A primary and a standby on which all is well. */
const healthy: readonly Series[] = [
  ...[onAlpha, onBeta].flatMap((member): Series[] => [
    ['up', { job, instance: member.instance }, 1],
    ['patroni_primary', member, Number(member === onAlpha)],
    ['patroni_replica', member, Number(member === onBeta)],
    ['patroni_standby_leader', member, 0],
    ['patroni_postgres_running', member, 1],
    ['patroni_is_paused', member, 0],
    ['slotkeeper_consul_contact_age_seconds', member, 55],
    ['slotkeeper_cluster_health', member, 0],
    ['slotkeeper_members_missing', member, 0],
    ['slotkeeper_slot_verdict', { ...member, ...orders, verdict: 'ready' }, 1],
    ['slotkeeper_slot_verdict', { ...member, ...orders, verdict: 'lost' }, 0],
    ['slotkeeper_slot_consumer_lag_bytes', { ...member, ...orders }, 1_000],
  ]),
  ['slotkeeper_problems', { ...onAlpha, code: 'pending_restart', severity: 'warning' }, 1],
  ['slotkeeper_slot_invalidation_seconds', { ...onAlpha, slot: 'orders' }, 86_400],
  ['slotkeeper_info', { ...onAlpha, version: '0.1.0', runbook }, 1],
];

const problem = (code: string, severity = 'error'): Series => [
  'slotkeeper_problems',
  { ...onAlpha, code, severity },
  1,
];

const health = (member: Labels, code: number): Series => ['slotkeeper_cluster_health', member, code];

/** What makes each alert fire, and the labels that it has then. */
const causes: Readonly<Record<string, { readonly series: readonly Series[]; readonly labels: Labels }>> = {
  SlotkeeperNoPrimary: { series: [['patroni_primary', onAlpha, 0]], labels: { scope: 'shop' } },
  SlotkeeperTwoPrimaries: { series: [problem('two_primaries')], labels: { scope: 'shop' } },
  SlotkeeperConsulSilent: {
    series: [['slotkeeper_consul_contact_age_seconds', onAlpha, 130]],
    labels: onAlpha,
  },
  SlotkeeperNoKeys: { series: [health(onAlpha, 3), health(onBeta, 3)], labels: { scope: 'shop' } },
  SlotkeeperFailsafeRefused: { series: [problem('failsafe_refused')], labels: of('failsafe_refused') },
  SlotkeeperClusterCritical: { series: [health(onAlpha, 2), health(onBeta, 3)], labels: { scope: 'shop' } },
  SlotkeeperConsumersWait: { series: [problem('gate_waits')], labels: of('gate_waits') },
  SlotkeeperWalRetention: { series: [problem('wal_retention')], labels: of('wal_retention') },
  SlotkeeperSlotInvalidationNear: {
    series: [['slotkeeper_slot_invalidation_seconds', { ...onAlpha, slot: 'orders' }, 1_800]],
    labels: { ...onAlpha, slot: 'orders' },
  },
  SlotkeeperConsumersAhead: { series: [problem('consumers_ahead')], labels: of('consumers_ahead') },
  SlotkeeperChangesLost: {
    series: [['slotkeeper_slot_verdict', { ...onAlpha, ...orders, verdict: 'lost' }, 1]],
    labels: { ...onAlpha, ...orders, verdict: 'lost' },
  },
  SlotkeeperLossUnacknowledged: {
    series: [['slotkeeper_slot_unacknowledged_gaps', { ...onAlpha, slot: 'orders' }, 1]],
    labels: { scope: 'shop', slot: 'orders' },
  },
  SlotkeeperSlotWithoutStandby: {
    series: [['slotkeeper_slot_verdict', { ...onBeta, ...orders, verdict: 'ready' }, 0]],
    labels: { scope: 'shop', slot: 'orders' },
  },
  SlotkeeperDrillFailed: {
    series: [['slotkeeper_slot_reason', { ...onBeta, ...orders, code: 'drill_failed' }, 1]],
    labels: { ...onBeta, ...orders, code: 'drill_failed' },
  },
  SlotkeeperSlotUnprotected: {
    series: [problem('slot_unprotected', 'warning')],
    labels: of('slot_unprotected', 'warning'),
  },
  SlotkeeperConsumerBehind: {
    series: [['slotkeeper_slot_consumer_lag_bytes', { ...onAlpha, ...orders }, 20 * 1024 ** 3]],
    labels: { ...onAlpha, ...orders },
  },
  SlotkeeperServerSilent: { series: [['patroni_postgres_running', onBeta, 0]], labels: onBeta },
  SlotkeeperAgentDown: {
    series: [['up', { job, instance: 'beta:8008' }, 0]],
    labels: { job, instance: 'beta:8008' },
  },
  SlotkeeperMemberMissing: {
    series: [['slotkeeper_members_missing', onAlpha, 1], health(onAlpha, 1)],
    labels: { scope: 'shop' },
  },
  SlotkeeperClusterDegraded: { series: [health(onAlpha, 1)], labels: { scope: 'shop' } },
  SlotkeeperCertificateExpiring: {
    series: [problem('certificate_expiring', 'warning')],
    labels: of('certificate_expiring', 'warning'),
  },
  SlotkeeperCertificateExpired: { series: [problem('certificate_expired')], labels: of('certificate_expired') },
  SlotkeeperCredentialUnusable: {
    series: [problem('credential_unusable', 'warning')],
    labels: of('credential_unusable', 'warning'),
  },
  SlotkeeperPauseForgotten: {
    series: [['patroni_is_paused', onAlpha, 1], health(onAlpha, 1)],
    labels: { scope: 'shop' },
  },
  SlotkeeperProblem: { series: [problem('wal_level')], labels: of('wal_level') },
};

function of(code: string, severity = 'error'): Labels {
  return { ...onAlpha, code, severity };
}

let folder = '';
let tool = '';
let missing: string | null = null;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'slotkeeper-alerts-'));
  tool = await promtool().catch((error: unknown) => {
    missing = `promtool can not be had here: ${describeError(error)}`;
    console.warn(`The alerts are not tested. ${missing}`);
    return '';
  });
});
afterAll(() => rm(folder, { recursive: true, force: true }));

const written = ({ 0: name, 1: labels }: Series): string =>
  `${name}{${Object.entries(labels)
    .map(([label, value]) => `${label}="${value}"`)
    .join(',')}}`;

/** Which alerts fire after 13 hours of these series, laid over a healthy cluster. */
async function expectAlerts(series: readonly Series[], firing: Readonly<Record<string, Labels>>): Promise<void> {
  const all = new Map([...healthy, ...series].map((one) => [written(one), one[2]]));
  const alerts = alertRules.map(({ alert, labels: { severity }, annotations }) => {
    const labels = firing[alert];
    if (labels === undefined) return { eval_time: '13h', alertname: alert, exp_alerts: [] };
    const said = (text: string): string =>
      text
        .replaceAll(/\{\{ \$labels\.(\w+) \}\}/g, (_, label: string) => labels[label] ?? '')
        .replace('{{ $value | humanize1024 }}', '20Gi')
        .replace('{{ $value | humanizeDuration }}', '30m 0s')
        .replace(/\{\{ with query .*\{\{ end \}\}/, runbook);
    const expected = Object.fromEntries(Object.entries(annotations).map(([name, text]) => [name, said(text)]));
    return {
      ...{ eval_time: '13h', alertname: alert },
      exp_alerts: [{ exp_labels: { ...labels, severity }, exp_annotations: expected }],
    };
  });
  const file = join(folder, 'test.json');
  const input = [...all].map(([name, value]) => ({ series: name, values: `${value}x80` }));
  const tests = [{ interval: '10m', input_series: input, alert_rule_test: alerts }];
  const rules = fileURLToPath(new URL('../../docs/monitoring/alerts.yml', import.meta.url));
  await writeFile(file, JSON.stringify({ rule_files: [rules], evaluation_interval: '10m', tests }));
  await run(tool, ['test', 'rules', file]);
}

test('every alert has a cause here', () => {
  expect(Object.keys(causes)).toEqual(alertRules.map(({ alert }) => alert));
});

describe('by Prometheus’s own tool', () => {
  beforeEach(({ skip }) => skip(missing !== null, missing ?? ''));

  test('no alert fires while all is well, nor for a mere warning', () => expectAlerts([], {}));

  test.each(Object.entries(causes))('%s fires, alone, with the names in its words', (alert, { series, labels }) =>
    expectAlerts(series, { [alert]: labels }),
  );
});
