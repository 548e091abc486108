// The rows of a busy primary. Each runs for every number of slots and every rate.

/** `busy` has all three phases, and `busy-steady` only the first. */
export const busyKinds = ['busy', 'busy-steady', 'busy-failover', 'busy-switchover'] as const;
export type BusyKind = (typeof busyKinds)[number];

export interface Load {
  readonly slots: number;
  /** MB of WAL per second; 0 = unthrottled. */
  readonly walRate: number;
}

export const phaseNames = ['steady', 'open', 'after'] as const;
export type Phase = (typeof phaseNames)[number];

const phaseMeasures = ['Cpu', 'ServerCpu', 'AgentCpu', 'Read', 'Lag', 'NotGreen', 'ReplayLag', 'WalRate'] as const;
export type PhaseMeasure = (typeof phaseMeasures)[number];

export const phaseFigures = phaseNames.flatMap((phase) =>
  phaseMeasures.map((measure) => `${phase}${measure}` as const),
);

export function busyRow(kind: BusyKind, { slots, walRate }: Load): string {
  return `${kind}:${slots}:${walRate}`;
}

/** Null for any other row. */
export function loadOf(row: string): Load | null {
  const match = /^busy[a-z-]*:(\d+):(\d+)$/.exec(row);
  return match === null ? null : { slots: Number(match[1]), walRate: Number(match[2]) };
}
