import type { LeaseEvent, LeaseMemory } from '../../domain/lease.ts';
import { sessionId } from '../select.ts';
import type { View } from '../view.ts';
import { ownAfterEvent, ownAfterKeys } from './own-lease.ts';
import { seenAfterKeys, seenAfterTime } from './seen-lease.ts';

export function withLeaseEvent(view: View, event: LeaseEvent): View {
  const { own, seen } = view.memory.lead.lease;
  if (event.kind === 'watchdog') return withLease(view, { watchdog: event.needs });
  if (event.kind === 'vouching' && seen.kind === 'extended')
    return withLease(view, { seen: { ...seen, silentSinceMs: view.nowMs } });
  return withLease(view, { own: ownAfterEvent(own, event) });
}

/** Updates both sides of the lease from the keys and the time. `before` is the previous view. */
export function rememberLease(before: View, view: View): View {
  const { keys } = view.consul;
  if (keys === null || view.self.ha !== 'manage') return view;
  const { own, isAnnounced } = view.memory.lead.lease;
  const session = sessionId(view.session);
  const read = withLease(view, {
    own: ownAfterKeys(own, keys),
    seen: seenAfterKeys(view, before.consul.keys, keys),
    isAnnounced: isAnnounced || (session !== null && keys.members.get(view.self.name)?.session === session),
  });
  return withLease(read, { seen: seenAfterTime(read) });
}

function withLease(view: View, changes: Partial<LeaseMemory>): View {
  const { lead } = view.memory;
  return { ...view, memory: { ...view.memory, lead: { ...lead, lease: { ...lead.lease, ...changes } } } };
}
