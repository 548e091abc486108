import type { Sandbox } from '../../../sandbox/processes.ts';
import type { Comparison } from '../options.ts';
import type { Measured } from '../results.ts';
import { type BusyContenderName, busyKeeperOf } from './contenders.ts';
import { measureBusyEvent } from './events.ts';
import { measurePhases } from './phases.ts';
import type { BusyKind, Load } from './rows.ts';

/** One run on a new cluster. */
export async function measureBusy(
  sandbox: Sandbox,
  name: BusyContenderName,
  kind: BusyKind,
  load: Load,
  comparison: Comparison,
): Promise<Measured> {
  const keeper = await busyKeeperOf(name, comparison.earlier);
  switch (kind) {
    case 'busy':
      return measurePhases(sandbox, keeper, load, 'all', comparison);
    case 'busy-steady':
      return measurePhases(sandbox, keeper, load, 'steady', comparison);
    case 'busy-failover':
      return measureBusyEvent(sandbox, keeper, load, 'failover', comparison);
    case 'busy-switchover':
      return measureBusyEvent(sandbox, keeper, load, 'switchover', comparison);
  }
}
