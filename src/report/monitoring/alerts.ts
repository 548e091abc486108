import { stringify } from 'yaml';
import { type ClusterHealth, healthCodes } from '../../cluster/assessment.ts';
import { invalidationAlarmSeconds } from '../../domain/consumer.ts';
import { textOf } from '../../domain/hints/hint.ts';
import type { ProblemCode } from '../../domain/problem.ts';
import { actionOf } from '../../domain/runbook/entry.ts';
import { problemEntries } from '../../domain/runbook/problems.ts';
import { entryOf, type RunbookCode } from '../manual/runbook.ts';

/** A condition on which a person has to act; the runbook's entry says how. */
export interface Alert {
  readonly name: string;
  /** `critical`: at once, since clients stand still or changes are lost. `warning`: today. */
  readonly severity: 'critical' | 'warning';
  readonly entry: RunbookCode;
  readonly expr: string;
  /** How long the condition must last, so that nobody is woken by what passes by itself. */
  readonly for: string;
  /** With the labels of `expr`. */
  readonly summary: string;
}

/** Patroni's metrics come from Patroni, too, and may be in the same Prometheus. */
const ours = '{job="slotkeeper"}';

/** Any agent that runs shows it. */
const runbook = '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/runbook.md{{ end }}';

const place = '{{ $labels.name }} ({{ $labels.scope }})';

/** A problem of the cluster, which every agent may report. */
const inCluster = (code: ProblemCode): string => `max by (scope) (slotkeeper_problems{code="${code}"}) > 0`;
const onMember = (code: ProblemCode): string => `slotkeeper_problems{code="${code}"} > 0`;

/** An agent without Consul reports `unknown`, the highest code, which must not hide what the others see. */
const inHealth = (health: ClusterHealth): string =>
  `max by (scope) (slotkeeper_cluster_health < ${healthCodes.unknown}) == ${healthCodes[health]}`;

const named: readonly Alert[] = [
  {
    name: 'SlotkeeperNoPrimary',
    severity: 'critical',
    entry: 'no_leader',
    expr: `sum by (scope) (patroni_primary${ours} + patroni_standby_leader${ours}) == 0`,
    for: '1m',
    summary: '{{ $labels.scope }} has no primary',
  },
  {
    name: 'SlotkeeperTwoPrimaries',
    severity: 'critical',
    entry: 'two_primaries',
    expr: inCluster('two_primaries'),
    for: '30s',
    summary: '{{ $labels.scope }} has two primaries',
  },
  {
    name: 'SlotkeeperConsulSilent',
    severity: 'critical',
    entry: 'consul_silent',
    // In a quiet cluster, Consul answers once a minute.
    expr: 'slotkeeper_consul_contact_age_seconds > 120',
    for: '0s',
    summary: `${place} cannot reach Consul`,
  },
  {
    name: 'SlotkeeperNoKeys',
    severity: 'critical',
    entry: 'no_keys',
    expr: `min by (scope) (slotkeeper_cluster_health) == ${healthCodes.unknown} unless on (scope) slotkeeper_consul_contact_age_seconds > 120`,
    for: '5m',
    summary: 'No agent of {{ $labels.scope }} sees its keys in Consul',
  },
  {
    name: 'SlotkeeperFailsafeRefused',
    severity: 'critical',
    entry: 'failsafe_refused',
    expr: onMember('failsafe_refused'),
    for: '0s',
    summary: `The primary ${place} is about to stop: Consul is unreachable, and not all members confirm failsafe mode`,
  },
  {
    name: 'SlotkeeperClusterCritical',
    severity: 'critical',
    entry: 'cluster_unhealthy',
    expr: inHealth('critical'),
    for: '5m',
    summary: '{{ $labels.scope }} has no leader, has no standby that can take over, or has lost changes',
  },
  {
    name: 'SlotkeeperConsumersWait',
    severity: 'critical',
    entry: 'gate_waits',
    expr: onMember('gate_waits'),
    for: '1m',
    summary: 'Consumers of {{ $labels.scope }} receive no new changes while they wait for a standby',
  },
  {
    name: 'SlotkeeperWalRetention',
    severity: 'critical',
    entry: 'wal_retention',
    expr: onMember('wal_retention'),
    for: '0s',
    summary: `A slot on ${place} is about to lose the WAL that its consumer needs`,
  },
  {
    name: 'SlotkeeperSlotInvalidationNear',
    severity: 'critical',
    entry: 'consumer_behind',
    expr: `slotkeeper_slot_invalidation_seconds < ${invalidationAlarmSeconds}`,
    for: '2m',
    summary: `Slot {{ $labels.slot }} on ${place} will exceed max_slot_wal_keep_size in about {{ $value | humanizeDuration }}`,
  },
  {
    name: 'SlotkeeperConsumersAhead',
    severity: 'critical',
    entry: 'consumers_ahead',
    expr: onMember('consumers_ahead'),
    for: '0s',
    summary: 'Consumers of {{ $labels.scope }} have been skipping changes since the last failover',
  },
  {
    name: 'SlotkeeperChangesLost',
    severity: 'critical',
    entry: 'changes_lost',
    // A standby makes a lost copy anew by itself.
    expr: 'slotkeeper_slot_verdict{type="logical", verdict="lost"} == 1 unless on (scope, name) patroni_replica == 1',
    for: '1m',
    summary: 'The consumer of the slot {{ $labels.slot }} in {{ $labels.scope }} has lost changes',
  },
  {
    name: 'SlotkeeperLossUnacknowledged',
    severity: 'critical',
    entry: 'loss_unacknowledged',
    expr: 'max by (scope, slot) (slotkeeper_slot_unacknowledged_gaps) > 0',
    for: '0s',
    summary:
      'The consumer of the slot {{ $labels.slot }} in {{ $labels.scope }} has a gap that nobody has acknowledged',
  },
  {
    name: 'SlotkeeperSlotWithoutStandby',
    severity: 'warning',
    entry: 'slot_without_standby',
    expr: 'max by (scope, slot) (slotkeeper_slot_verdict{type="logical", verdict="ready"} and on (scope, name) patroni_replica == 1) == 0',
    for: '30m',
    summary:
      'A failover of {{ $labels.scope }} would lose changes of the slot {{ $labels.slot }}: no standby has it ready',
  },
  {
    name: 'SlotkeeperDrillFailed',
    severity: 'warning',
    entry: 'drill_failed',
    expr: 'slotkeeper_slot_reason{code="drill_failed"} == 1',
    for: '1m',
    summary: `The slot {{ $labels.slot }} failed its last drill on ${place}`,
  },
  {
    name: 'SlotkeeperSlotUnprotected',
    severity: 'warning',
    entry: 'slot_unprotected',
    expr: onMember('slot_unprotected'),
    for: '30m',
    summary: 'A failover of {{ $labels.scope }} would lose an undeclared slot',
  },
  {
    name: 'SlotkeeperConsumerBehind',
    severity: 'warning',
    entry: 'consumer_behind',
    expr: 'slotkeeper_slot_consumer_lag_bytes > 10 * 1024 ^ 3 unless on (scope, name) patroni_replica == 1',
    for: '15m',
    summary: `The slot {{ $labels.slot }} holds {{ $value | humanize1024 }}B of WAL on ${place}`,
  },
  {
    name: 'SlotkeeperServerSilent',
    severity: 'warning',
    entry: 'server_silent',
    expr: `patroni_postgres_running${ours} == 0 unless on (scope, name) patroni_is_paused == 1`,
    for: '5m',
    summary: `PostgreSQL does not answer on ${place}`,
  },
  {
    name: 'SlotkeeperAgentDown',
    severity: 'warning',
    entry: 'agent_down',
    expr: `up${ours} == 0`,
    for: '5m',
    summary: 'No slotkeeper agent answers at {{ $labels.instance }}',
  },
  {
    name: 'SlotkeeperMemberMissing',
    severity: 'warning',
    entry: 'member_missing',
    expr: 'max by (scope) (slotkeeper_members_missing) > 0',
    for: '5m',
    summary: 'An expected member of {{ $labels.scope }} is missing from Consul',
  },
  {
    name: 'SlotkeeperClusterDegraded',
    severity: 'warning',
    entry: 'cluster_unhealthy',
    expr: `${inHealth('warning')} unless on (scope) (slotkeeper_members_missing > 0 or patroni_is_paused${ours} == 1)`,
    for: '1h',
    summary: 'The health of {{ $labels.scope }} has been WARNING for an hour',
  },
  {
    name: 'SlotkeeperCertificateExpiring',
    severity: 'warning',
    entry: 'certificate_expiring',
    expr: onMember('certificate_expiring'),
    for: '1m',
    summary: `A certificate on ${place} expires soon`,
  },
  {
    name: 'SlotkeeperCertificateExpired',
    severity: 'critical',
    entry: 'certificate_expired',
    expr: onMember('certificate_expired'),
    for: '0s',
    summary: `A certificate on ${place} has expired`,
  },
  {
    name: 'SlotkeeperCredentialUnusable',
    severity: 'warning',
    entry: 'credential_unusable',
    expr: onMember('credential_unusable'),
    for: '5m',
    summary: `A certificate, token or password on ${place} cannot be used`,
  },
  {
    name: 'SlotkeeperPauseForgotten',
    severity: 'warning',
    entry: 'paused',
    expr: `max by (scope) (patroni_is_paused${ours}) == 1`,
    for: '12h',
    summary: '{{ $labels.scope }} has been paused for 12 hours, so automatic failover is off',
  },
];

const haveTheirOwn = named.map(({ entry }) => entry).filter((entry) => entry in problemEntries);

/** All other problems that an agent reports as errors; the label contains the code. */
const others = {
  alert: 'SlotkeeperProblem',
  expr: `slotkeeper_problems{severity="error", code!~"${haveTheirOwn.join('|')}"} > 0`,
  for: '10m',
  labels: { severity: 'warning' },
  annotations: {
    summary: `${place} reports {{ $labels.code }}`,
    description: 'Run `slotkeeper doctor` for details and `slotkeeper explain {{ $labels.code }}` for the fix.',
    runbook_url: `${runbook}#{{ $labels.code }}`,
  },
};

export interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly for: string;
  readonly labels: { readonly severity: string };
  readonly annotations: Readonly<Record<'summary' | 'description' | 'runbook_url', string>>;
}

/** The alerts as Prometheus has them. */
export const alertRules: readonly Rule[] = [
  ...named.map(({ name, severity, entry, expr, for: lasting, summary }) => ({
    alert: name,
    expr,
    for: lasting,
    labels: { severity },
    annotations: {
      summary,
      description: textOf(actionOf(entryOf(entry) ?? { means: '' })) ?? '',
      runbook_url: `${runbook}#${entry}`,
    },
  })),
  others,
];

/** A file for `rule_files` of Prometheus. */
export function alertsDocument(): string {
  const rules = { groups: [{ name: 'slotkeeper', rules: alertRules }] };
  return [
    '# Alerts that require action. Generated by:',
    '# slotkeeper metrics alerts > docs/monitoring/alerts.yml',
    stringify(rules, { lineWidth: 0, singleQuote: true }),
  ].join('\n');
}
