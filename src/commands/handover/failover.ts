import type { ExitCode } from '../exit-code.ts';
import { handOver, type HandoverOptions } from './handover.ts';
import type { Terminal } from '../terminal/terminal.ts';

/** `slotkeeper failover`: the candidate takes over, even if nobody leads, in pause, or if the candidate is not synchronous. */
export function failover(
  options: Omit<HandoverOptions, 'leader' | 'site' | 'scheduled'>,
  terminal: Terminal,
): Promise<ExitCode> {
  return handOver('failover', { ...options, leader: null, site: null, scheduled: null }, terminal);
}
