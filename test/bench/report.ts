// The table of each part of `npm run bench`.

import { seriesOf, type Series } from '../support/figures/statistics.ts';
import { formatSample, formatSeries, markdown, seriesLegend, type Cell } from '../support/figures/table.ts';
import type { AgentSeries } from './agents.ts';
import type { Cost, IdleAndLoad, ManagedCost, MemberCost } from './cost.ts';
import type { FailoverSeries } from './failovers.ts';
import type { NativeSeries } from './native.ts';
import { defaultTimeoutMs, type ScaleResult } from './scale.ts';

const milliseconds = `ms: ${seriesLegend}`;

/** `native` is null before PostgreSQL 17. */
export function slotsReport(major: number, agents: AgentSeries, native: NativeSeries | null): string {
  const { downtime, cost } = agents;
  const compared = (name: string, key: keyof NativeSeries): Cell[] => [
    name,
    formatSeries(agents[key]),
    ...(native === null ? [] : [formatSeries(native[key]), native[key].median / agents[key].median]),
  ];
  const times = markdown(
    [milliseconds, 'slotkeeper', ...(native === null ? [] : ['native', 'ratio of the medians'])],
    [
      ['configuration written to slot ready on both', formatSeries(agents.configToReadyMs)],
      compared('slot created under load to ready on both', 'slotUnderLoadMs'),
      ...(downtime === null ? [] : [['meanwhile, each standby accepts no connections', formatSeries(downtime.eachMs)]]),
      compared('confirmation to standby, consumer moving', 'syncMovingMs'),
      compared('confirmation to standby, from quiet', 'syncFromQuietMs'),
    ],
  );
  const costs: [string, keyof Cost][] = [
    ['writes to keys per minute, all agents', 'keyWritesPerMinute'],
    ["Raft entries per minute, with Consul's own", 'raftEntriesPerMinute'],
    ['CPU seconds per minute, the busiest agent', 'cpuSecondsPerMinute'],
    ['RSS in MiB, the largest agent', 'rssMiB'],
    ['PSS in MiB, the largest agent', 'pssMiB'],
  ];
  const costRows = cost === null ? [] : costs.map(([name, key]) => [name, cost.idle[key], cost.load[key]]);
  return [
    `PostgreSQL ${major}, one primary, two standbys, one Consul server`,
    times,
    ...(downtime === null ? [] : [`both standbys down at once: ${downtime.atOnce} times`]),
    ...(cost === null ? [] : [markdown(['cost', 'idle', 'load'], costRows)]),
  ].join('\n\n');
}

export function failoversReport(major: number, measured: FailoverSeries): string {
  const { ttlSeconds, load, acknowledged, lost, missed } = measured;
  const row = (name: string, series: Series, aimMs: number): Cell[] => [name, formatSeries(series), aimMs];
  const rows = [
    row('agent and server killed to a write accepted', measured.agentAndServerMs, 3_000),
    row('server killed to a write accepted', measured.serverMs, 2_000),
    row(`host gone to a write accepted, ttl ${ttlSeconds}`, measured.hostMs, ttlSeconds * 1_000),
    row('switchover, no write accepted', measured.switchoverMs, 1_000),
  ];
  return [
    `PostgreSQL ${major}, ha: manage in synchronous mode, three members, each with a Consul client agent`,
    markdown([milliseconds, 'slotkeeper', 'aim'], rows),
    `rows acknowledged ${acknowledged}, of them lost ${lost}, missed by the consumer ${missed}`,
    `load average ${formatSeries(load)}`,
  ].join('\n\n');
}

export function costReport(major: number, { idle, load }: IdleAndLoad<ManagedCost>): string {
  const roles = ['leader', 'standby'] as const;
  const cpu = (cost: MemberCost): number => cost.agentCpuSeconds + cost.guardCpuSeconds;
  const pss = (cost: MemberCost): number => cost.agentPssMiB + cost.guardPssMiB;
  const rows = [
    ...roles.map((role) => [`CPU seconds per minute, ${role}`, cpu(idle[role]), 0.15, cpu(load[role]), 0.8]),
    ...roles.map((role) => [`PSS in MiB, ${role}`, pss(idle[role]), 70, pss(load[role]), 70]),
    ['writes to keys per minute, all members', idle.keyWrites, 2, load.keyWrites, null],
  ];
  return [
    `PostgreSQL ${major}, ha: manage, three members, one slot; load: ten rows a second, which a consumer reads`,
    markdown(['an agent with its lifeline', 'idle', 'aim', 'load', 'aim'], rows),
  ].join('\n\n');
}

export type ScaleRun = { readonly postgres: number; readonly manager: string; readonly slots: number } & ScaleResult;

export function scaleReport(major: number, runs: readonly ScaleRun[]): string {
  const costs = ['agent CPU', 'server CPU', 'leader CPU', 'stall ms', 'RSS MiB', 'setup s', 'failover s', 'load'];
  const figuresOf = (run: ScaleRun): Cell[] => {
    if ('failure' in run) return ['failed'];
    const lag = formatSeries(seriesOf(run.lagsMs.map((ms) => ms ?? { over: defaultTimeoutMs })), true);
    const { usage, stallMs, setupSeconds, failoverSeconds, load } = run;
    const cpu = [usage.standbyAgentCpu, usage.standbyCpu, usage.leaderAgentCpu];
    return [lag, ...cpu, stallMs, usage.standbyRssMiB, setupSeconds, failoverSeconds, load];
  };
  const notes = runs.flatMap((run) => {
    const note = 'failure' in run ? run.failure : run.isWarm ? null : 'the warm-up timed out';
    return note === null ? [] : `${run.manager}:${run.slots}: ${note}`;
  });
  const rows = runs.map((run) => [run.manager, formatSample(run.slots, true), ...figuresOf(run)]);
  const heading = `PostgreSQL ${major}; CPU time in seconds per minute; lag as ${seriesLegend}`;
  return [heading, markdown(['manager', 'slots', 'lag ms', ...costs], rows), ...notes].join('\n\n');
}
