import { unacknowledgedLosses } from '../../cluster/losses.ts';
import { currentStatus } from '../../cluster/members.ts';
import { ownVerdictsIn } from '../../cluster/slot-table.ts';
import { saidVerdict } from '../../domain/check.ts';
import { isProved } from '../../domain/loss.ts';
import type { Gap, SlotVerdict, VerdictKind } from '../../domain/slot.ts';
import { ongoingFailures } from '../../slots/plan/may-start.ts';
import { freshLook } from '../../turn/select.ts';
import type { ConsulView, Contact, View } from '../../turn/view.ts';
import { runbookAt } from '../manual/runbook.ts';
import { ageMs } from '../rest/member-status.ts';
import { drillAgeMs } from '../summaries/drills.ts';
import { consumerMetrics } from './consumer-metrics.ts';
import { gateMetrics } from './gate-metrics.ts';
import { type Metric, type MetricSource, type Sample, single } from './metric.ts';
import { outlookMetrics } from './outlook-metrics.ts';

const verdictKinds: readonly VerdictKind[] = ['ready', 'not_ready', 'ahead', 'orphan', 'unprotected', 'lost'];

/** slotkeeper's own metrics. */
export const slotkeeperMetrics: readonly Metric[] = [
  {
    name: 'slotkeeper_info',
    help: 'Always 1; the labels give the version and the URL of the runbook.',
    type: 'gauge',
    labels: ['version', 'runbook'],
    samples: ({ view: { self } }) => [
      { labels: { version: self.agentVersion, runbook: runbookAt(self.apiUrl) }, value: 1 },
    ],
  },
  {
    name: 'slotkeeper_slot_verdict',
    help: 'One sample per slot and possible verdict, 1 for the current verdict on this member.',
    type: 'gauge',
    labels: ['slot', 'type', 'verdict'],
    samples: perSlot(({ verdict }) =>
      verdictKinds.map((kind) => ({ labels: { verdict: kind }, value: Number(kind === verdict.kind) })),
    ),
  },
  {
    name: 'slotkeeper_slot_reason',
    help: 'Why the slot is not ready on this member: 1 for the current code; see `slotkeeper explain`.',
    type: 'gauge',
    labels: ['slot', 'type', 'code'],
    samples: perSlot(({ verdict }) => {
      const { code } = saidVerdict(verdict);
      return code === undefined ? [] : [{ labels: { code }, value: 1 }];
    }),
  },
  {
    name: 'slotkeeper_slot_drill_age_seconds',
    help: "Time since the last drill of this standby's copy, with its outcome; absent if the copy has not been drilled.",
    type: 'gauge',
    labels: ['slot', 'type', 'outcome'],
    samples: perSlot(({ drill }, { nowWallMs }) =>
      drill === undefined ? [] : [{ labels: { outcome: drill.outcome }, value: drillAgeMs(drill, nowWallMs) / 1_000 }],
    ),
  },
  {
    name: 'slotkeeper_slot_position_bytes',
    help: 'Position of the slot on this member, in bytes of WAL.',
    type: 'gauge',
    labels: ['slot', 'type'],
    samples: perSlot(({ position }) => (position === null ? [] : [{ value: Number(position) }])),
  },
  {
    name: 'slotkeeper_slot_lag_bytes',
    help: 'How far the slot on this member is behind the same slot on the primary.',
    type: 'gauge',
    labels: ['slot', 'type'],
    samples: perSlot(({ slot, type, position }, view) => {
      const published = type === 'logical' ? currentStatus(view.consul.keys)?.slots.get(slot) : undefined;
      return published === undefined || position === null ? [] : [{ value: Math.max(0, Number(published - position)) }];
    }),
  },
  {
    name: 'slotkeeper_slot_consumer_lag_bytes',
    help: 'On the primary: WAL that the consumer of the slot has not confirmed yet.',
    type: 'gauge',
    labels: ['slot', 'type'],
    samples: perSlot(({ type, position }, view) => {
      const written = freshLook(view.local)?.currentLsn ?? null;
      return type !== 'logical' || written === null || position === null
        ? []
        : [{ value: Math.max(0, Number(written - position)) }];
    }),
  },
  {
    name: 'slotkeeper_backup_wal_bytes',
    help: 'On the primary: WAL from before its start that a backup taken now needs for the slot to be usable after a restore.',
    type: 'gauge',
    labels: ['slot'],
    samples: ({ view }) => {
      const written = freshLook(view.local)?.currentLsn ?? null;
      return [...(currentStatus(view.consul.keys)?.extras?.logical ?? [])].flatMap(([slot, { restartLsn }]) =>
        written === null || restartLsn === null
          ? []
          : [{ labels: { slot }, value: Math.max(0, Number(written - restartLsn)) }],
      );
    },
  },
  {
    name: 'slotkeeper_template_lag_bytes',
    help: "WAL that a template slot on this standby retains, up to the primary's last published position.",
    type: 'gauge',
    labels: ['database'],
    samples: templateSamples,
  },
  {
    name: 'slotkeeper_slot_gaps',
    help: 'Recorded ranges of WAL whose changes the slot could not deliver to its consumer.',
    type: 'gauge',
    labels: ['slot'],
    samples: ({ view }) => gapSamples(view.consul, () => 1),
  },
  {
    name: 'slotkeeper_slot_lost_bytes',
    help: 'Bytes of WAL in those ranges; a range with an unknown end counts as 0.',
    type: 'gauge',
    labels: ['slot'],
    samples: ({ view }) =>
      gapSamples(view.consul, ({ from, to }) => (to === null ? 0 : Math.max(0, Number(to - from)))),
  },
  {
    name: 'slotkeeper_slot_unacknowledged_gaps',
    help: 'Proved gaps of the slot that no operator has acknowledged; absent if there is none.',
    type: 'gauge',
    labels: ['slot'],
    samples: unacknowledgedSamples,
  },
  ...consumerMetrics,
  ...gateMetrics,
  ...outlookMetrics,
  {
    name: 'slotkeeper_problems',
    help: 'Problems on this member that an operator can fix.',
    type: 'gauge',
    labels: ['code', 'severity'],
    samples: problemSamples,
  },
  {
    name: 'slotkeeper_action_total',
    help: 'Actions of this agent, by outcome.',
    type: 'counter',
    labels: ['kind', 'outcome'],
    samples: ({ outcomes }) =>
      [...outcomes].map(([name, value]) => {
        const [kind = '', outcome = ''] = name.split(' ');
        return { labels: { kind, outcome }, value };
      }),
  },
  {
    name: 'slotkeeper_action_failures',
    help: 'Consecutive failures of an action that is currently failing.',
    type: 'gauge',
    labels: ['action'],
    samples: ({ view }) =>
      [...ongoingFailures(view)].map(([action, { count }]) => ({ labels: { action }, value: count })),
  },
  single(
    'gauge',
    'slotkeeper_consul_contact_age_seconds',
    'Time since Consul answered, or since it stopped answering.',
    ({ view, moment }) => ageSeconds(view.consul.contact, moment.nowMs),
  ),
  single(
    'gauge',
    'slotkeeper_server_contact_age_seconds',
    'Time since PostgreSQL answered, or since it stopped answering.',
    ({ view, moment }) => ageSeconds(view.local.contact, moment.nowMs),
  ),
  single(
    'gauge',
    'slotkeeper_session_ttl_seconds',
    'TTL of the Consul session; absent without a session.',
    ({ view }) => (view.session.kind === 'held' ? view.session.ttlSeconds : null),
  ),
];

function perSlot(samples: (verdict: SlotVerdict, view: View) => readonly Sample[]): Metric['samples'] {
  return ({ view }) =>
    ownVerdictsIn(view.consul.keys, view.self.name, view.verdicts).flatMap((verdict) => {
      const { slot, type } = verdict;
      return samples(verdict, view).map(({ labels, value }) => ({ labels: { slot, type, ...labels }, value }));
    });
}

function templateSamples({ view, plan }: MetricSource): readonly Sample[] {
  const optime = currentStatus(view.consul.keys)?.optime;
  if (optime === undefined) return [];
  return [...(plan.member.extras?.templates ?? [])].map(([database, position]) => ({
    labels: { database },
    value: Math.max(0, Number(optime - position)),
  }));
}

function gapSamples(consul: ConsulView, weight: (gap: Gap) => number): readonly Sample[] {
  const sums = new Map<string, number>();
  const recorded = (consul.keys?.slotHistory?.value ?? [])
    .flatMap(({ gaps }) => gaps)
    .filter(({ isGuess }) => isGuess !== true);
  const open = [...(consul.keys?.status?.value?.extras?.lost ?? [])]
    .map(([slot, { from, why }]): Gap => ({ slot, from, to: null, why }))
    .filter((gap) => !recorded.some(({ slot, from }) => slot === gap.slot && from === gap.from));
  for (const gap of [...recorded, ...open]) sums.set(gap.slot, (sums.get(gap.slot) ?? 0) + weight(gap));
  return [...sums].map(([slot, value]) => ({ labels: { slot }, value }));
}

function unacknowledgedSamples({ view: { consul } }: MetricSource): readonly Sample[] {
  const proved = consul.keys === null ? [] : unacknowledgedLosses(consul.keys).filter(isProved);
  return [...Map.groupBy(proved, ({ slot }) => slot)].map(([slot, gaps]) => ({ labels: { slot }, value: gaps.length }));
}

function problemSamples({ plan }: MetricSource): readonly Sample[] {
  const counts = new Map<string, { readonly labels: { code: string; severity: string }; readonly value: number }>();
  for (const { code, severity } of plan.problems) {
    const name = `${code} ${severity}`;
    counts.set(name, { labels: { code, severity }, value: (counts.get(name)?.value ?? 0) + 1 });
  }
  return [...counts.values()];
}

function ageSeconds(contact: Contact, nowMs: number): number | null {
  const age = ageMs(contact, nowMs);
  return age === null ? null : age / 1_000;
}
