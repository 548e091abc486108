import { standbysUnder, synchronyIn, syncLeaderIn, syncSays, syncStateIn } from '../../cluster/sync.ts';
import { type CommitRule, commitRule, promiseOf, syncStateOf } from '../../domain/commit-rule.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { SyncState } from '../../domain/lead.ts';
import type { ServerLook } from '../../domain/server.ts';
import { keepsPromise, namesToWaitFor, synchronousStandbys, waitsForever } from '../../domain/synchronous.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { answeringServer } from '../../turn/health.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { freshLook, sessionId } from '../../turn/select.ts';
import { needsRewrite } from '../../turn/snapshot-restore.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { Memory, View } from '../../turn/view.ts';
import { ownDataReplaced } from '../view/own-data.ts';
import { possiblePromises } from '../view/quorum-proof.ts';
import { isSilent } from '../view/replies.ts';
import { lockedOutSync } from './locked-out-sync.ts';
import { nextPromise, plansQuorum, quorumNames } from './quorum-mode.ts';
import { wantedStandbys } from './sync-choice.ts';
import { isListedDataDue, withListedData } from './sync-data.ts';

/**
 * The key `sync` in synchronous mode lists who may lead besides the leader. A standby is listed only while it is known to have
 * every acknowledged commit. It is added after PostgreSQL waits for it and it has caught up. It is removed before PostgreSQL
 * stops waiting for it.
 */
export function planSync(view: View, config: DynamicConfig): readonly Intent[] {
  const session = sessionId(view.session);
  if (session === null || leadingTerm(view) === null) return [];
  const names = wantedSync(view, config);
  if (names === null) return [];
  const wanted = withListedData(view, names);
  const index = view.consul.keys?.sync?.modifyIndex ?? 0;
  const isSaid = syncSays(view.consul.keys, wanted) && !isListedDataDue(view, wanted);
  // A new write over the same version makes sure that no earlier one can still succeed.
  const isSettled = view.memory.lead.syncAttempted === null && !needsRewrite(view, 'sync');
  if ((isSaid && isSettled) || isBeingWeakened(view.running, promiseOf(wanted))) return [];
  return [act({ kind: 'publish_sync', session, sync: wanted, index, settles: isSaid })];
}

/** Whether a setting that does not keep this promise is on its way to the server. */
function isBeingWeakened(running: View['running'], promise: CommitRule): boolean {
  return [...running.values()].some(
    ({ action }) =>
      action.kind === 'configure_server' && !keepsPromise(action.plan.synchronousStandbyNames ?? '', promise),
  );
}

/** Whether this leader may be promoted: the key must name it, and no commit may complete without the standbys that it lists. */
export function isSyncReady(view: View, config: DynamicConfig): boolean {
  if (!config.lead.synchronousMode) return true;
  const isOurs = syncLeaderIn(view.consul.keys) === view.self.name && ownDataReplaced(view) === null;
  return isOurs && possiblePromises(view).every((promise) => waitsFor(view, promise));
}

function waitsFor(view: View, promise: CommitRule): boolean {
  const setting = freshLook(view.local)?.settings.synchronousStandbyNames ?? '';
  return keepsPromise(setting, promise) && !isBeingWeakened(view.running, promise);
}

/**
 * The key of an elected standby (L5.16). In strict mode its commits wait already, so the other members stay listed, the former
 * leader among them. They can then be elected if this host fails before it has acknowledged anything.
 */
function inheritedSync(view: View, { lead }: DynamicConfig): SyncState | null {
  const state = syncStateIn(view.consul.keys);
  const { name } = view.self;
  if (!lead.synchronousModeStrict || state?.leader == null || standbyClusterOf(view) !== null) return null;
  const others = [...new Set([state.leader, ...state.standbys])].filter((member) => member !== name);
  const promise = commitRule(others.length - (state.quorum ?? 0), others);
  return ownDataReplaced(view) === null && waitsFor(view, promise) ? syncStateOf(name, promise) : null;
}

/** The next value of the key; null = it may stay as it is. */
function wantedSync(view: View, config: DynamicConfig): SyncState | null {
  const isOurs = syncLeaderIn(view.consul.keys) === view.self.name;
  if (!config.lead.synchronousMode) {
    const isEmpty = synchronyIn(view.consul.keys).kind === 'off';
    return isEmpty && view.memory.lead.syncAttempted === null && !needsRewrite(view, 'sync')
      ? null
      : { leader: null, standbys: [] };
  }
  const alone: SyncState = { leader: view.self.name, standbys: [] };
  const look = freshLook(view.local);
  if (look === null) return isOurs ? lockedOutSync(view, config) : answeringServer(view.local) === null ? null : alone;
  if (look.role === 'standby') return inheritedSync(view, config) ?? alone;
  if (!isOurs || ownDataReplaced(view) !== null) return alone;
  if (plansQuorum(view, config)) return syncStateOf(view.self.name, nextPromise(view, config));
  const wanted = wantedStandbys(view, config, look);
  const isReady = (name: string): boolean => hasEveryCommit(view, look, name);
  const ready = wanted.filter(isReady);
  // A standby that will be replaced but still streams stays listed until its successor has all acknowledged changes.
  const kept = listedStandbys(view).filter(
    (name) => !wanted.includes(name) && isReady(name) && !isSilent(view.memory.lead, name),
  );
  const standbys = [...ready, ...kept.slice(0, wanted.length - ready.length)];
  // In strict mode commits wait for the last listed standby. It still has every commit when it comes back, and may lead.
  const isToStay = (name: string): boolean =>
    hasCaughtUp(view.memory, name) && view.consul.keys?.members.get(name)?.value?.tags.nosync !== true;
  const last = standbys.length === 0 && config.lead.synchronousModeStrict ? listedStandbys(view).filter(isToStay) : [];
  return { leader: view.self.name, standbys: [...standbys, ...last] };
}

/**
 * Whether the standby has every acknowledged commit and will get the next ones, because PostgreSQL waits for it. Only the
 * server's own view counts, since somebody may have overruled the configuration file.
 */
export function hasEveryCommit(view: View, look: ServerLook, name: string): boolean {
  return synchronousStandbys(look).has(name) && hasCaughtUp(view.memory, name);
}

/** Whether it has the commits from before PostgreSQL waited for it. */
function hasCaughtUp(memory: Memory, name: string): boolean {
  return memory.lead.synchronous?.get(name) === 0n;
}

/**
 * `synchronous_standby_names`: all standbys that are, may be, or will be in the key `sync`. Null = slotkeeper does not set it. In
 * strict mode a promoted server waits from its first commit on.
 */
export function synchronousNames(view: View, config: DynamicConfig): string | null {
  const { synchronousMode, synchronousModeStrict } = config.lead;
  const look = freshLook(view.local);
  // A change would only delay the promotion.
  const isWaiting = look?.role === 'standby' && waitsForever(look.settings.synchronousStandbyNames);
  if (isWaiting && synchronousMode && synchronousModeStrict) return namesToWaitFor([]);
  if (plansQuorum(view, config)) return quorumNames(view, config);
  const listed = [...listedStandbys(view), ...(view.memory.lead.syncAttempted?.standbys ?? [])];
  if (!synchronousMode && listed.length === 0) return null;
  const isLeading = leadingTerm(view) !== null && look?.role === 'primary';
  const wanted = synchronousMode && isLeading ? wantedStandbys(view, config, look) : [];
  const names = [...new Set([...listed, ...wanted])].sort();
  // Commits wait for all of these standbys, because any of them may be elected.
  return names.length > 0 || (synchronousMode && synchronousModeStrict) ? namesToWaitFor(names) : '';
}

/** The standbys that the key lists under this leader, as last read. */
function listedStandbys({ consul: { keys }, self }: View): readonly string[] {
  return standbysUnder(keys, self.name);
}
