// What is run, and for whom.

import type { LabOptions } from '../../support/network/options.ts';
import { busyKinds } from './busy/rows.ts';
import type { ContenderName } from './contenders.ts';
import { situations } from './situations/situations.ts';

export interface EventRow {
  readonly name: string;
  readonly title: string;
  /** Of the network lab. */
  readonly scenario: string;
  readonly layout: LabOptions['layout'];
  readonly contenders: readonly ContenderName[];
}

const inEveryRow = ['slotkeeper', 'patroni', 'patroni-fast'] as const;
/** `failover_timeout` matters only when a host dies. */
const whenHostDies = [...inEveryRow, 'slotkeeper-fast'] as const;

export const eventRows: readonly EventRow[] = [
  {
    name: 'kill-server',
    title: 'server killed',
    scenario: 'kill-server',
    layout: 'colocated',
    contenders: inEveryRow,
  },
  {
    name: 'kill-server-and-agent',
    title: 'server and agent killed',
    scenario: 'kill-server-and-agent',
    layout: 'colocated',
    contenders: [...inEveryRow, 'native'],
  },
  {
    name: 'switchover',
    title: 'switchover',
    scenario: 'switchover',
    layout: 'colocated',
    contenders: inEveryRow,
  },
  { name: 'dead-host', title: 'dead host', scenario: 'power-off', layout: 'colocated', contenders: whenHostDies },
  {
    name: 'dead-host-and-consul-leader',
    title: 'dead host that also led Consul',
    scenario: 'power-off-both',
    layout: 'colocated',
    contenders: whenHostDies,
  },
  // On a database host, Consul's leader would take a standby with it.
  {
    name: 'consul-leader',
    title: "Consul's leader lost",
    scenario: 'consul-leader-off',
    layout: 'apart',
    contenders: whenHostDies,
  },
];

export const eventContenders: readonly ContenderName[] = [...new Set(eventRows.flatMap((row) => row.contenders))];

export const slotContenders: readonly ContenderName[] = ['observe', ...inEveryRow, 'native'];

/** Their cost is measured a second time. Each such run takes over ten minutes, so the others are left out. */
export const lateSlotContenders: readonly ContenderName[] = ['slotkeeper', 'patroni-fast'];

export const idleRow = 'idle';
export const idleContenders: readonly ContenderName[] = ['observe', ...inEveryRow];

/** The choices of `--rows`. */
export const rowNames: readonly string[] = [
  ...eventRows.map(({ name }) => name),
  'slots',
  idleRow,
  ...Object.keys(situations),
  ...busyKinds,
];

export function slotRow(slots: number): string {
  return `slots:${slots}`;
}

/** The numbers of slots that these rows were run with, in ascending order. */
export function slotCountsIn(rows: readonly string[]): number[] {
  const counts = rows.flatMap((row) => /^slots:(\d+)$/.exec(row)?.[1] ?? []).map(Number);
  return [...new Set(counts)].sort((a, b) => a - b);
}
