import type { ChangeCause } from '../../../domain/records.ts';
import { usualLeaseMs } from '../../../turn/tenure.ts';
import type { View } from '../../../turn/view.ts';

/**
 * Why this member's server stopped serving in `term`, by what only its own agent sees. Null = nothing shows it yet; `unknown` =
 * nothing will. `before`: the previous view.
 */
export function ownCause(before: View, view: View, term: number): ChangeCause | null {
  const { disk, trouble, health } = view.local;
  if (view.self.ha !== 'manage') {
    if (trouble === 'not_running' || health.probe?.processes === 'orphans') return 'server_down';
    return trouble === 'stopping' ? 'server_stopped' : null;
  }
  const { deposed, gaveUp } = view.memory.lead;
  if (gaveUp?.term === term) return 'server_fault';
  if (deposed?.term === term && deposed.why !== 'released') {
    // An agent that was suspended loses its lease although Consul was reachable.
    const wasSuspended = view.nowMs - before.nowMs >= usualLeaseMs(view) / 2;
    return deposed.why === 'key' || wasSuspended ? 'unknown' : 'consul_lost';
  }
  if (disk?.kind !== 'cluster') return null;
  return disk.control.state === 'shut down' ? 'server_stopped' : 'server_crash';
}
