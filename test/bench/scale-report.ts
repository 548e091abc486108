import type { ScaleResult } from './scale.ts';

export const scaleHeading = line([
  'manager',
  'slots',
  'lag ms',
  'agent CPU',
  'server CPU',
  'leader CPU',
  'stall ms',
  'RSS MiB',
  'setup s',
  'failover s',
  'load',
]);

export function scaleLine(manager: string, slots: number, result: ScaleResult): string {
  if ('failure' in result) return `${line([manager, slots])}  ${result.failure}`;
  const { lagMedianMs, agentCpu, serverCpu, leaderCpu, stallMs, rssMiB, setupSeconds, failoverSeconds, load } = result;
  const figures = line([
    manager,
    slots,
    lagMedianMs,
    agentCpu,
    serverCpu,
    leaderCpu,
    stallMs ?? '-',
    rssMiB,
    setupSeconds,
    failoverSeconds ?? '-',
    load,
  ]);
  return result.isWarm ? figures : `${figures}  the warm-up timed out`;
}

function line(cells: readonly (string | number)[]): string {
  return cells.map((cell) => String(cell).padStart(11)).join('');
}
