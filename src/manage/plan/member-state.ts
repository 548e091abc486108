import { traitsOf } from '../../domain/action-table.ts';
import type { ActionKind } from '../../domain/action.ts';
import type { MemberRole } from '../../domain/cluster.ts';
import { answeringServer, confirmedFault } from '../../turn/health.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { LocalView, View } from '../../turn/view.ts';
import { activeReinitialize } from '../view/requests.ts';
import { ownRole } from '../view/role.ts';

const copySteps: readonly ActionKind[] = ['clone', 'restore_data', 'start_server'];

/** Patroni's words for the state of a server that slotkeeper manages. */
export function managedState(view: View): string {
  const action = (view.running.get('fence') ?? view.running.get('server'))?.action.kind;
  // Callers that wait for a fresh copy check for this state, so it starts with the operator's request. It is not shown between
  // failed attempts.
  const reinitialize = activeReinitialize(view);
  const hasFailed =
    reinitialize?.step === 'copy'
      ? copySteps.some((step) => view.failures.has(step))
      : view.failures.has('remove_data');
  if (reinitialize !== null && (action !== undefined || !hasFailed)) return 'creating replica';
  const doing = action === undefined ? undefined : traitsOf(action).state;
  if (doing !== undefined) return doing;
  const { trouble } = view.local;
  if (answeringServer(view.local) !== null) return answeringState(view.local);
  switch (trouble) {
    case 'not_running':
      if (view.failures.has('start_server')) return 'start failed';
      return view.failures.has('bootstrap') ? 'initdb failed' : 'stopped';
    case 'stopping':
      return 'stopping';
    case 'starting':
    case null:
      return 'starting';
    case 'refused':
    case 'timeout':
    case 'other':
      return 'unknown';
  }
}

/** The state of a server that answers. A broken one is not `running`, so that neither clients nor a leader choose it. */
export function answeringState(local: LocalView): string {
  const fault = confirmedFault(local);
  return fault === null ? 'running' : fault.kind === 'closed' ? 'stopping' : 'unknown';
}

/** The role in the member key, which also describes a server that is down. */
export function memberRole(view: View): MemberRole {
  const role = answeringServer(view.local)?.role;
  const isLeading = view.self.ha === 'manage' && leadingTerm(view) !== null;
  if (role !== undefined) return ownRole(view, { server: role, isLeader: isLeading });
  if (view.self.ha !== 'manage') {
    // Nothing has demoted a primary that is down or does not answer. Its state says that it is not running.
    const { look } = view.local;
    return look === null ? 'uninitialized' : ownRole(view, { server: look.role, isLeader: false });
  }
  const { disk } = view.local;
  const isEmpty = disk === null ? view.local.look === null : disk.kind !== 'cluster';
  if (isEmpty) return 'uninitialized';
  const wasPrimary = view.local.look?.role === 'primary';
  if (wasPrimary && isLeading) return 'primary';
  return wasPrimary ? 'demoted' : 'replica';
}
