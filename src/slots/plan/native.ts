import { currentStatus } from '../../cluster/members.ts';
import { type Action, keyOf } from '../../domain/action.ts';
import type { Reason } from '../../domain/reason.ts';
import type { AlterableSetting, ServerLook } from '../../domain/server.ts';
import { slotNameFromMemberName } from '../../domain/slot.ts';
import { majorOf } from '../../domain/version.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { mandateOf } from '../../turn/mandate.ts';
import {
  configOf,
  findSlot,
  followedByName,
  followedSlots,
  freshLook,
  logicalSlots,
  syncedSlots,
} from '../../turn/select.ts';
import { isBesidePatroni } from '../../turn/site.ts';
import type { Self, View } from '../../turn/view.ts';
import { excludedBecause } from '../view/exclusion.ts';
import { needsFeedback } from '../view/feedback.ts';
import { copiesToHandOver, isNativePossible, nativeSince } from '../view/method.ts';
import {
  awaitedNativeSlots,
  isCascade,
  isOnTimeline,
  missingNativeSettings,
  type NativeSetting,
  nativeSlots,
  nativeVerdict,
} from '../view/native.ts';
import { severalPrimaries } from './leader-key.ts';
import { planOrphans } from './native-orphans.ts';
import { overruledForMs } from './setting-waits.ts';

/**
 * PostgreSQL's worker runs by itself every 0.2 to 30 s, and restarts up to a minute after it ended (FACTS 3). Each request costs
 * a reload, so the agent asks less and less often: the next wait is a share of the total so far.
 */
const firstSyncMs = 500;
const syncShare = 0.2;
const leastBetweenSyncsMs = 1_000;
const mostBetweenNewsMs = 5_000;
const mostBetweenSyncsMs = 60_000;
/** A slot that stays behind for this long shows that the worker sleeps or has ended. */
const behindTimeoutMs = 2_000;
const behindEveryMs = 5_000;

const trial: Action = { kind: 'try_sync' };

/**
 * PostgreSQL's own slot synchronisation needs settings on the standby, and that no other slot blocks it. Both are handled here.
 * This goes on during a pause, because a reload interrupts nothing and slots would otherwise stand still. Only drops wait then.
 */
export function planNative(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look?.role !== 'standby' || majorOf(look.versionNum) < nativeSince) return [];
  if (view.config === null || view.ledger === null || severalPrimaries(view) !== null) return [];
  // While the primary's slots are unknown or of another timeline, nothing is changed.
  if (followedSlots(view) === null || !isOnTimeline(view.consul, look)) return [];
  const left = leftToPostgres(view, look);
  if (!isSynchronisedHere(view, look)) return [...takeBack(view, look), ...left];
  if (hasToBeSet(view, look)) return [...planSettings(view, look), ...left];
  // Before the trial, the anchor would not cover the copies that are dropped after it.
  const isTrialDue = awaitsTrial(view, look) && !view.failures.has(keyOf(trial));
  const orphans = isTrialDue ? [] : planOrphans(view, look);
  if (orphans.length > 0) return [...orphans, ...left];
  if (missingNativeSettings(look).length > 0) return [...planSettings(view, look), ...left];
  return [...(awaitsTrial(view, look) ? [act(trial)] : planSync(view, look)), ...left];
}

function awaitsTrial(view: View, look: ServerLook): boolean {
  return !view.memory.native.hasPassedTrial && copiesToHandOver(view, look).length > 0;
}

/**
 * Whether settings must be changed before blocking slots are dropped. A usable copy is not dropped for a synchronisation that
 * can't begin. Only `sync_replication_slots` is set after the drops, if the agent certainly may set it. Its worker stops at the
 * first blocking slot and stays away for ten seconds.
 */
function hasToBeSet(view: View, look: ServerLook): boolean {
  const last = 'sync_replication_slots';
  const isSure =
    look.privileges.superuser &&
    !view.failures.has(keyOf(settingAction(view.self, look, last))) &&
    !isOverruled(view, last);
  return missingNativeSettings(look).some((name) => name !== last || !isSure);
}

/**
 * Whether PostgreSQL synchronises slots to this standby. Once it has created slots here this goes on, whatever the configuration
 * says. Nobody else can move or drop them, and without it they would hold WAL and catalog rows forever.
 */
export function isSynchronisedHere(view: View, look: ServerLook): boolean {
  if (!isNativePossible(view, look)) return false;
  // A managed standby gets such slots before its first start, while the setting is still off.
  const isBrought = mandateOf(view.self).runsServer && configOf(view)?.failoverSlots.method === 'auto';
  if ((look.settings.syncReplicationSlots === true || isBrought) && logicalSlots(look).some((slot) => slot.synced))
    return true;
  if (excludedBecause(view) !== null) return false;
  return (
    configOf(view)?.failoverSlots.method === 'native' || nativeSlots(view, look).length > 0 || awaitsTrial(view, look)
  );
}

/** Sets the first missing setting. One at a time, because they share a lane, and each change is observed before the next. */
function planSettings(view: View, look: ServerLook): readonly Intent[] {
  const [missing] = missingNativeSettings(look).filter((name) => name !== 'hot_standby_feedback');
  if (!look.settings.hotStandbyFeedback) {
    // `feedback.ts` switches it on where slots need it. Without it, the worker would only log errors.
    if (needsFeedback(view) || missing === undefined || missing === 'sync_replication_slots') return [];
  }
  if (missing === undefined) return [];
  const why = settingObstacle(view, missing);
  return [why === null ? act(settingAction(view.self, look, missing)) : hold(missing, why)];
}

/** The action that sets what is missing. */
export function settingAction(self: Self, look: ServerLook, name: NativeSetting): Action {
  if (name === 'dbname in primary_conninfo') {
    const database = look.databases.includes('postgres') ? 'postgres' : (look.databases[0] ?? 'postgres');
    return { kind: 'set_upstream_database', database };
  }
  const change =
    name === 'primary_slot_name'
      ? ({ name, value: slotNameFromMemberName(self.name) } as const)
      : ({ name: 'sync_replication_slots', value: 'on' } as const);
  return { kind: 'alter_settings', changes: [change], why: "PostgreSQL's slot synchronization needs it" };
}

/** Why a setting can't be changed now; null = it can. */
function settingObstacle(view: View, name: NativeSetting): Reason | null {
  if (isOverruled(view, name)) return { code: 'setting_overruled' };
  if (name !== 'primary_slot_name') return null;
  // Patroni owns this setting, and would remove the agent's value again.
  return isBesidePatroni(view) ? { code: 'no_primary_slot_name' } : slotNameObstacle(view);
}

/** Whether a change had no effect, for example because a command line option overrules it. */
export function isOverruled(view: View, name: NativeSetting): boolean {
  const changedAtMs = view.memory.native.settings.get(name);
  return changedAtMs !== undefined && view.nowMs - changedAtMs < overruledForMs;
}

/**
 * Why this standby can't use its physical slot on the upstream: it is missing, reserves no WAL, or somebody else streams through
 * it.
 */
function slotNameObstacle(view: View): Reason | null {
  const slot = slotNameFromMemberName(view.self.name);
  const report = currentStatus(view.consul.keys)?.extras?.physical.get(slot);
  if (report === undefined) return { code: 'upstream_slot_missing', slot };
  if (report.restartLsn === null) return { code: 'upstream_slot_empty', slot };
  return report.active ? { code: 'upstream_slot_in_use', slot } : null;
}

/**
 * Resets settings that slotkeeper made and nobody needs any more. PostgreSQL does not synchronise slots to a cascading standby
 * (FACTS 3). While the upstream is not known, nothing is reset.
 */
function takeBack(view: View, look: ServerLook): readonly Intent[] {
  if (!isCascade(view) && !isNativePossible(view, look)) return [];
  const ours = view.ledger?.settingsSet ?? [];
  const isUnneeded: readonly (readonly [AlterableSetting, boolean])[] = [
    ['sync_replication_slots', look.settings.syncReplicationSlots === true],
    // The physical slot also protects catalog rows for slots of all other kinds.
    ['primary_slot_name', look.settings.primarySlotName !== '' && !needsFeedback(view)],
  ];
  const changes = isUnneeded
    .filter(([name, isSet]) => isSet && ours.includes(name))
    .map(([name]) => ({ name, value: null }));
  if (changes.length === 0) return [];
  return [act({ kind: 'alter_settings', changes, why: 'PostgreSQL synchronizes no slot here' })];
}

/** Asks PostgreSQL to synchronise now, where its worker would come much later or is not running. */
function planSync(view: View, look: ServerLook): readonly Intent[] {
  const awaited = awaitedNativeSlots(view, look);
  if (isSyncDue(view, awaited.length > 0)) return [act({ kind: 'sync_slots' })];
  return awaited.map((slot) => {
    const local = findSlot(look, slot.name);
    const verdict = nativeVerdict(view, look, slot, local?.type === 'logical' ? local : undefined);
    return hold(`slot ${slot.name}`, verdict.kind === 'ready' ? { code: 'awaits_synchronisation' } : verdict.reason);
  });
}

function isSyncDue(view: View, isAwaited: boolean): boolean {
  const { waiting, waitingFor, syncedAtMs, behindSinceMs } = view.memory.native;
  const sinceLastMs = view.nowMs - (syncedAtMs ?? -Infinity);
  if (behindSinceMs !== null && view.nowMs - behindSinceMs >= behindTimeoutMs && sinceLastMs >= behindEveryMs)
    return true;
  const waitedMs = view.nowMs - waiting.sinceMs;
  if (!isAwaited || waitedMs < firstSyncMs) return false;
  // A change on the primary since the last request may be what the slots were waiting for.
  const isNews = syncedAtMs === null || waitingFor.sinceMs > syncedAtMs;
  const mostMs = isNews ? mostBetweenNewsMs : mostBetweenSyncsMs;
  return sinceLastMs >= Math.min(mostMs, Math.max(leastBetweenSyncsMs, waitedMs * syncShare));
}

/** Slots that PostgreSQL created and no longer moves. Nobody else can move or drop them. */
function leftToPostgres(view: View, look: ServerLook): readonly Intent[] {
  const followed = followedByName(view);
  return syncedSlots(look).flatMap(({ name }) => {
    const subject = `slot ${name}`;
    if (isCascade(view)) return [hold(subject, { code: 'synchronised_on_cascade' })];
    if (look.settings.syncReplicationSlots !== true) return [hold(subject, { code: 'synchronisation_off' })];
    if (followed.get(name)?.report.failover !== false) return [];
    return [hold(subject, { code: 'not_marked' })];
  });
}
