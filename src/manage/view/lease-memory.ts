import { witnessIdOf } from '../../cluster/witnesses.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { LeaseEvent, LeaseMemory, SeenLease } from '../../domain/lease.ts';
import { sessionId } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { ownAfterBeat, ownAfterKeys, ownAfterVoucher } from './own-lease.ts';
import { seenAfterKeys, seenAfterTime } from './seen-lease.ts';
import { withFormerRole } from './vacancy.ts';

export function withLeaseEvent(view: View, event: LeaseEvent): View {
  const { own, seen, witness } = view.memory.lead.lease;
  const { keys } = view.consul;
  switch (event.kind) {
    case 'watchdog':
      return withLease(view, { watchdog: event.needs });
    case 'vouching':
      return seen.kind === 'extended' ? withLease(view, { seen: { ...seen, silentSinceMs: view.nowMs } }) : view;
    case 'logged_in':
      return witness === null ? view : withLease(view, { witness: { ...witness, term: event.term } });
    case 'beat':
      return withLease(view, { own: ownAfterBeat(own, event.index, event.fromMs) });
    case 'voucher':
      return keys === null ? view : withLease(view, { own: ownAfterVoucher(own, event, keys) });
    case 'former_role':
      return withFormerRole(view, event.isPrimary);
    case 'late':
      return view;
  }
}

/** Updates both sides of the lease from the keys and the time. `before` is the previous view. */
export function rememberLease(before: View, view: View): View {
  const { keys } = view.consul;
  if (keys === null || view.self.ha !== 'manage') return view;
  const seen = seenAfterKeys(view, before.consul.keys, keys);
  const own = ownAfterKeys(view.memory.lead.lease.own, keys);
  const read = withLease(view, { own, seen, ...identityAfter(view, keys, seen) });
  return withLease(read, { seen: seenAfterTime(read) });
}

/** A member that has lost its key, or has read that the lease is not extended, must show again that it can vouch. */
function identityAfter(view: View, keys: ClusterKeys, seen: SeenLease): Pick<LeaseMemory, 'isAnnounced' | 'witness'> {
  const { isAnnounced, witness } = view.memory.lead.lease;
  const session = witness?.session ?? sessionId(view.session);
  if (session === null) return { isAnnounced, witness };
  const key = keys.members.get(view.self.name);
  const isHeld = key?.session != null;
  const isOurs = isHeld && (key.session === sessionId(view.session) || witnessIdOf(key) === session);
  const term = isOurs && seen.kind === 'extended' ? (witness?.term ?? 0) : 0;
  return { isAnnounced: isHeld ? isOurs : isAnnounced, witness: witness?.term === term ? witness : { session, term } };
}

function withLease(view: View, changes: Partial<LeaseMemory>): View {
  const { lead } = view.memory;
  return { ...view, memory: { ...view.memory, lead: { ...lead, lease: { ...lead.lease, ...changes } } } };
}
