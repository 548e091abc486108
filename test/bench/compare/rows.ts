// What is run, and for whom.

import type { LabOptions } from '../../support/network/options.ts';
import type { ContenderName } from './contenders.ts';

export interface EventRow {
  readonly name: string;
  readonly title: string;
  /** Of the network lab. */
  readonly scenario: string;
  readonly layout: LabOptions['layout'];
  /** Measured with nothing else running. */
  readonly alone: readonly ContenderName[];
  /** Those whose time is spent waiting for a timeout, so that other labs may run beside them. */
  readonly inParallel: readonly ContenderName[];
}

const inEveryRow = ['slotkeeper', 'patroni', 'patroni-fast'] as const;
const timeoutBound = { alone: [], inParallel: [...inEveryRow, 'slotkeeper-fast'] } as const;

export const eventRows: readonly EventRow[] = [
  {
    name: 'kill-server',
    title: 'server killed',
    scenario: 'kill-server',
    layout: 'colocated',
    alone: ['slotkeeper', 'patroni-fast'],
    inParallel: ['patroni'],
  },
  {
    name: 'kill-server-and-agent',
    title: 'server and agent killed',
    scenario: 'kill-server-and-agent',
    layout: 'colocated',
    alone: ['slotkeeper', 'native'],
    inParallel: ['patroni', 'patroni-fast'],
  },
  {
    name: 'switchover',
    title: 'switchover',
    scenario: 'switchover',
    layout: 'colocated',
    alone: inEveryRow,
    inParallel: [],
  },
  { name: 'dead-host', title: 'dead host', scenario: 'power-off', layout: 'colocated', ...timeoutBound },
  {
    name: 'dead-host-and-consul-leader',
    title: 'dead host that also led Consul',
    scenario: 'power-off-both',
    layout: 'colocated',
    ...timeoutBound,
  },
  // On a database host, Consul's leader would take a standby with it.
  {
    name: 'consul-leader',
    title: "Consul's leader lost",
    scenario: 'consul-leader-off',
    layout: 'apart',
    ...timeoutBound,
  },
];

export const slotContenders: readonly ContenderName[] = [...inEveryRow, 'native'];

/** Its copies wait for a loop of 10 s, so its clusters with different numbers of slots may run at once. */
export const slowSlotContender: ContenderName = 'patroni';

/** The choices of `--rows`. */
export const rowNames: readonly string[] = [...eventRows.map(({ name }) => name), 'slots'];

export function slotRow(slots: number): string {
  return `slots:${slots}`;
}

/** The numbers of slots that these rows were run with, in ascending order. */
export function slotCountsIn(rows: readonly string[]): number[] {
  const counts = rows.flatMap((row) => /^slots:(\d+)$/.exec(row)?.[1] ?? []).map(Number);
  return [...new Set(counts)].sort((a, b) => a - b);
}
