import type { ServerPlan } from '../../domain/managed.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { Memory, View } from '../../turn/view.ts';
import { cannotReinitialize } from '../view/requests.ts';
import { hasLeaseLeft, mayWrite } from '../view/write-guard.ts';
import { discardOptions } from './pending-wal.ts';
import { cloneSource } from './source.ts';
import { upstreamMissing } from './upstream.ts';

/**
 * The next step of an operator's request: a restart, a reload or a fresh copy. A request comes before all other actions for the
 * server's lane. Starting a stopped server and copying removed data follow the usual rules (`server.ts`), also during a pause
 * (`isServerAskedFor`).
 */
export function planRequests(view: View, plan: ServerPlan): readonly Intent[] {
  return [...planReload(view.memory, plan), ...(planReinitialize(view) ?? planRestart(view, plan))];
}

function planReload(memory: Memory, plan: ServerPlan): readonly Intent[] {
  return memory.requests.reload === null ? [] : [act({ kind: 'configure_server', plan })];
}

/** Stops the server and removes its data; null = nobody asked for that, or only the copy is left to do. */
function planReinitialize(view: View): readonly Intent[] | null {
  if (view.memory.requests.reinitialize?.step !== 'remove') return null;
  // The only copy of the data must never be removed. The keys outlive a lost host, so the removal also asks the source itself.
  const why = cannotReinitialize(view);
  const source = cloneSource(view)?.source;
  if (why !== null || source === undefined) return [hold('reinitialize', why ?? { code: 'leader_server_awaited' })];
  const removal = { kind: 'remove_data', why: { code: 'reinitialize' }, source } as const;
  const running = view.running.get('server')?.action.kind;
  const isCopying = running === 'clone' || running === 'restore_data' || running === 'rewind';
  if (view.memory.requests.reinitialize.force && isCopying) return [act({ kind: 'end_copy' })];
  const isDown = view.local.contact.kind !== 'good' && view.local.trouble === 'not_running';
  if (!isDown) return [act({ kind: 'stop_server', mode: 'immediate', why: { code: 'reinitialize' } })];
  const { disk } = view.local;
  switch (disk?.kind) {
    case undefined:
      // A damaged control file is a usual reason for the request.
      if (view.reported.has('data_directory_unreadable')) return [act({ ...removal, hasStrayWal: true })];
      return [hold('reinitialize', { code: 'disk_not_looked_at' })];
    case 'foreign':
      return [hold('reinitialize', { code: 'directory_holds_other', what: disk.what })];
    case 'empty':
      return [];
    case 'unfinished':
    case 'cluster':
      return [act({ ...removal, ...discardOptions(view, disk) })];
  }
}

function planRestart(view: View, plan: ServerPlan): readonly Intent[] {
  const { restart } = view.memory.requests;
  const isDown = view.local.contact.kind !== 'good' && view.local.trouble === 'not_running';
  if (restart === null || restart.isBegun || isDown) return [];
  const why = { kind: 'operator' } as const;
  if (!mayWrite(view)) {
    const missing = upstreamMissing(view, plan);
    return missing === null ? [act({ kind: 'restart_server', plan, term: null, why })] : [hold('restart', missing)];
  }
  const term = leadingTerm(view);
  if (term === null) return [hold('restart', { code: 'writes_without_leading' })];
  if (!hasLeaseLeft(view)) return [hold('restart', { code: 'lease_short' })];
  return [act({ kind: 'restart_server', plan, term, why })];
}
