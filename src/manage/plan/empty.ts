import { mayBeReliedOn } from '../../cluster/sync.ts';
import type { ServerPlan } from '../../domain/managed.ts';
import type { Reason } from '../../domain/reason.ts';
import { needsNoLeader } from '../../domain/server-commands.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { holdsLeader, sessionId } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { commandsOf } from '../view/commands.ts';
import { configToSave } from './saved-config.ts';
import { cloneSource, remoteSource } from './source.ts';
import { beingBootstrapped } from './unused-bootstrap.ts';
import { isInitializing, isRunning } from './upstream.ts';

/** After a failed bootstrap, other members may try for this long. */
const failedForMs = 10_000;

/**
 * No data and no leader: the member that locks `initialize` creates the cluster. If there was one already, a member restores it
 * from a backup.
 */
export function makeCluster(view: View, plan: ServerPlan): readonly Intent[] {
  return withSession(view, plan, (session) => {
    const { initialize = null } = view.consul.keys ?? {};
    if (initialize !== null) {
      if (initialize.session === null && isAloneBesideRemote(view)) return planRemoteClone(view);
      const why = initialize.session === null ? cannotRestore(view) : beingBootstrapped;
      return [why === null ? act({ kind: 'restore_data' }) : hold('server', why)];
    }
    if (view.self.managed?.canBootstrap !== true) return [hold('server', { code: 'may_not_bootstrap' })];
    const there = dataElsewhere(view);
    if (there !== null) return [hold('server', there)];
    const failed = failedLately(view);
    if (failed !== null) return [hold('server', { code: 'bootstrap_failed', message: failed })];
    return [act({ kind: 'claim_initialize', session })];
  });
}

/** No data while somebody leads: copies the leader or, in a standby cluster, the remote primary. */
export function copyLeader(view: View, plan: ServerPlan): readonly Intent[] {
  return withSession(view, plan, () => (leadsAloneBesideRemote(view) ? planRemoteClone(view) : planClone(view)));
}

function withSession(view: View, plan: ServerPlan, begin: (session: string) => readonly Intent[]): readonly Intent[] {
  const session = sessionId(view.session);
  if (session === null) return [hold('server', { code: 'no_session' })];
  return isInitializing(view) ? planBootstrap(view, session, plan) : begin(session);
}

/**
 * Whether the leader of a standby cluster keeps the key although it has no data, and copies the remote primary. No other member
 * has a running server then.
 */
export function leadsAloneBesideRemote(view: View): boolean {
  return holdsLeader(view) && isAloneBesideRemote(view);
}

function isAloneBesideRemote(view: View): boolean {
  const others = [...(view.consul.keys?.members.keys() ?? [])].filter((name) => name !== view.self.name);
  return remoteSource(view) !== null && !others.some((name) => isRunning(view.consul, name));
}

/**
 * Why no cluster is created although the key `initialize` is missing: another member has data, which a new cluster would exclude.
 */
function dataElsewhere(view: View): Reason | null {
  const { keys } = view.consul;
  if ((keys?.terms?.value ?? []).length > 0) return { code: 'cluster_data_awaited' };
  const owner = [...(keys?.members ?? [])].find(
    ([name, key]) => name !== view.self.name && key.session !== null && key.value?.extras?.systemIdentifier != null,
  );
  return owner === undefined ? null : { code: 'data_elsewhere', member: owner[0] };
}

/** Why the data is not restored from a backup while there is nobody to copy; null = it is. */
function cannotRestore(view: View): Reason | null {
  if (commandsOf(view)?.replicaMethods.some(needsNoLeader) !== true) return { code: 'no_leader_to_copy' };
  // The key `sync` says that this member has every acknowledged commit, which no backup has (L9).
  return mayBeReliedOn(view.consul.keys, view.self.name) ? { code: 'no_leader_to_copy_synchronous' } : null;
}

/** Removes what interrupted work has left. A copy or a rewind may be all that is left of the cluster until it can be replaced. */
export function clearUnfinished(view: View): readonly Intent[] {
  const { disk } = view.local;
  if (disk?.kind !== 'unfinished') return [];
  const source = (cloneSource(view) ?? remoteSource(view))?.source;
  const why = disk.what === 'bootstrap' || source !== undefined ? null : cannotRestore(view);
  if (why !== null) return [hold('server', why)];
  // A rewind leaves most of the data, and the loss of its source is a usual reason for it to end, so the source is asked.
  const asked = disk.what === 'rewind' && source !== undefined ? { source } : {};
  // The removal follows at once, before the failure would be reported as a problem.
  const message = disk.what === 'rewind' ? view.failures.get('rewind')?.message : undefined;
  const cause = message === undefined ? {} : { message };
  return [act({ kind: 'remove_data', why: { code: 'unfinished', what: disk.what, ...cause }, ...asked })];
}

/** A standby cluster begins as a copy of the remote primary. */
function planBootstrap(view: View, session: string, plan: ServerPlan): readonly Intent[] {
  const kind = creationKind(view);
  if (failedLately(view) !== null) return [act({ kind: 'give_up_initialize', session })];
  if (kind === 'bootstrap') return [act({ kind: 'bootstrap', session, plan })];
  return planRemoteClone(view);
}

function planRemoteClone(view: View): readonly Intent[] {
  const source = remoteSource(view);
  if (source === null) return [hold('server', { code: 'no_remote_host' })];
  return [act({ kind: 'clone', ...source, methods: standbyClusterOf(view)?.createReplicaMethods ?? [] })];
}

function failedLately(view: View): string | null {
  const failure = view.failures.get(creationKind(view));
  return failure !== undefined && view.nowMs - failure.lastAtMs < failedForMs ? failure.message : null;
}

function creationKind(view: View): 'clone' | 'bootstrap' {
  return standbyClusterOf(view) === null ? 'bootstrap' : 'clone';
}

function planClone(view: View): readonly Intent[] {
  const source = cloneSource(view);
  if (source === null) return [hold('server', { code: 'leader_server_awaited' })];
  const asked = view.memory.requests.reinitialize === null ? {} : { isAskedFor: true as const };
  const config = configToSave(view);
  return [act({ kind: 'clone', ...source, methods: [], ...asked, ...(config === null ? {} : { config }) })];
}
