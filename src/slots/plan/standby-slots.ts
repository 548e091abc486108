// From `status` to a standby's slots: copy, advance and cleanup.
//
// The plan compares the slots that the leader has published with those of the local server. It reacts to no event, so a missed
// `status` or a restart of the agent loses nothing. It changes nothing unless that `status` is of the present term and of this
// server's timeline, because slots on a new primary can be behind those on the former one. Only a standby that is excluded drops
// its copies on any timeline, and `catch-up.ts` uses the last `status` of a primary that has stopped.
//
// Copy. A slot that is missing or unusable here is made from the template (`templates.ts`), by a file copy (`copy.ts`), or by
// PostgreSQL itself (`native.ts`). `view/method.ts` chooses.
//
// Advance. A copy is moved to its consumer's published position, but never past what this server has replayed. The statement
// itself checks that the server is in recovery. An agent that has not yet seen the promotion would otherwise move the consumer's
// slot past the point where the timelines diverge, and skip changes. Each slot has its own action, so failures, back-off and
// metrics stay apart, and the adapter joins the statements per database. From 17 on one connection could serve all databases,
// but a slot held from another database crashes a standby that replays DROP DATABASE. `advances.ts` decides how often.
//
// Cleanup. A copy that nobody follows retains WAL and catalog rows forever, so it must go. `standby-cleanup.ts` tells such a
// copy from the slots that must stay.

import { currentStatus } from '../../cluster/members.ts';
import type { ServerLook } from '../../domain/server.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import {
  configOf,
  findSlot,
  type FollowedSlot,
  followedSlots,
  freshLook,
  localLogical,
  syncedSlots,
} from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { type ClassifiedSlot, classifySlots, type CopyState, isOlder, isReplaceable } from '../view/copy-state.ts';
import { lossOf } from '../view/decodable.ts';
import { excludedBecause } from '../view/exclusion.ts';
import { mayRestartFor, methodOf } from '../view/method.ts';
import { isReadDue } from '../view/reads.ts';
import { consumerTimeoutMs, isConsumerIdle } from '../view/slot-memory.ts';
import { mayNeedRepair } from '../view/stalled.ts';
import { templateFor } from '../view/templates.ts';
import { damageOf, isStillItsConsumers } from '../view/verdict.ts';
import { planAdvances } from './advances.ts';
import { hasRoom } from './budget.ts';
import { planCopy } from './copy.ts';
import { severalPrimaries } from './leader-key.ts';
import { mayStart } from './may-start.ts';
import { stuckNativeSlots } from './native-copies.ts';
import { planCleanup } from './standby-cleanup.ts';
import { isTemplateCatchingUp, planTemplateCopies, planTemplates } from './templates.ts';

/**
 * How long a consumer may read here before its stream is ended. With an outdated address it comes back, so this is not done
 * constantly.
 */
const readerTimeoutMs = 5_000;

/** Logical slots on a standby: copies missing ones, advances the others, and drops those that nobody follows. */
export function planStandbySlots(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look?.role !== 'standby') return [];
  const several = severalPrimaries(view);
  if (several !== null) return [hold('slots', several)];
  // This also covers a slot that `status` does not list. This server may have created it just before it lost Consul.
  if (isStillItsConsumers(view, look)) return [hold('slots', { code: 'led_last' })];
  const followed = followedSlots(view);
  if (followed === null) return [hold('slots', { code: 'primary_slots_unknown' })];
  if (view.ledger === null) return [hold('slots', { code: 'no_ledger' })];
  const excluded = excludedBecause(view);
  if (excluded !== null)
    return [hold('slots', excluded), ...planCleanup(view, look, []), ...planTemplates(view, look, [])];
  const timeline = currentStatus(view.consul.keys)?.extras?.timeline;
  if (timeline !== look.timeline) {
    return [hold('slots', { code: 'other_timeline', timeline: look.timeline, primary: timeline ?? null })];
  }
  const slots = classifySlots(view, look, followed);
  const present = slotsIn(slots, 'kept', 'damaged', 'stalled');

  const copy = planNewCopies(view, look, slots);
  const advance = [...planAdvances(view, look, present), ...probe(view, look, followed)];
  const cleanup = planCleanup(view, look, followed);
  const conflicts = planConflicts(view, look, slotsIn(slots, 'name_taken'), present);
  // The order matters: of several actions on one slot, only the first starts.
  return [...conflicts, ...advance, ...copy, ...cleanup];
}

function slotsIn(slots: readonly ClassifiedSlot[], ...states: readonly CopyState[]): readonly FollowedSlot[] {
  return slots.filter(({ state }) => states.includes(state)).map(({ slot }) => slot);
}

/** Copies the missing slots and replaces the unusable ones, by file or from the template, and maintains the template. */
function planNewCopies(view: View, look: ServerLook, slots: readonly ClassifiedSlot[]): readonly Intent[] {
  const needed = slots.filter(({ state }) => state === 'missing' || state === 'damaged');
  const onlyByFile = needed.filter(({ slot }) => methodOf(view, look, slot) === 'file_copy');
  const forTemplate = needed.filter(({ slot }) => methodOf(view, look, slot) === 'template');
  const overdue = forTemplate.filter(({ slot }) => isFileCopyDue(view, look, slot));

  const byFile = [...onlyByFile, ...overdue];
  // A stalled slot is replaced by file, because a copy of the template could start as early as it does.
  const toReplace = [...slotsIn(byFile, 'damaged'), ...slotsIn(slots, 'stalled'), ...stuckNativeSlots(view, look)];
  const fileCopies = planCopy(view, look, slotsIn(byFile, 'missing'), toReplace);

  const mayNeedIt = slots.filter((each) => mayNeedTemplateLater(view, look, each));
  const waiting = [...forTemplate, ...mayNeedIt].map(({ slot }) => slot);
  const template = planTemplates(view, look, waiting);
  if (forTemplate.length > 1 && isTemplateCatchingUp(view, look, template)) return [...fileCopies, ...template];

  const fromTemplate = forTemplate.filter(({ slot }) => !isFileCopyDue(view, look, slot));
  const templateCopies = planTemplateCopies(
    view,
    look,
    slotsIn(fromTemplate, 'missing'),
    slotsIn(fromTemplate, 'damaged'),
  );
  return [...fileCopies, ...template, ...templateCopies];
}

/**
 * Whether a slot that exists here may yet need a copy of the template. If the template passed one whose consumer is idle, only a
 * restart could provide that copy.
 */
function mayNeedTemplateLater(view: View, look: ServerLook, { slot, state }: ClassifiedSlot): boolean {
  if (methodOf(view, look, slot) !== 'template' || slot.report.invalidation !== null) return false;
  const isBlocked = state === 'name_taken' || inTheWay(look, slot).length > 0;
  const mayBeReplaced = mayNeedRepair(view, slot) && isOlder(view, look, slot) && isReplaceable(view, look, slot);
  return isBlocked || mayBeReplaced;
}

/**
 * Whether a slot that is older than the template is copied by file. A restart must be allowed, and the consumer must not pass the
 * template soon.
 */
function isFileCopyDue(view: View, look: ServerLook, slot: FollowedSlot): boolean {
  if (view.nowMs - view.memory.missing.sinceMs < consumerTimeoutMs) return false;
  if (!mayRestartFor(view, look) || templateFor(look, slot).kind !== 'newer') return false;
  // Unless operators have asked for restarts, a consumer that moves is waited for.
  return configOf(view)?.failoverSlots.restart !== null || isConsumerIdle(view, slot.name);
}

/** Reports what occupies the names of followed slots here, and disconnects consumers that read a copy. */
function planConflicts(
  view: View,
  look: ServerLook,
  taken: readonly FollowedSlot[],
  present: readonly FollowedSlot[],
): readonly Intent[] {
  const intents: Intent[] = taken.map(({ name }) => hold(`slot ${name}`, { code: 'name_taken_by_consumer' }));
  for (const slot of present) intents.push(...inTheWay(look, slot), ...endReader(view, slot));
  return intents;
}

/** What blocks a followed slot here, so that it can be neither used nor replaced. */
function inTheWay(look: ServerLook, followed: FollowedSlot): readonly Intent[] {
  const local = findSlot(look, followed.name);
  if (local === undefined) return [];
  if (local.type === 'physical') return [hold(`slot ${followed.name}`, { code: 'physical_slot_here' })];
  const isHeld = local.active || local.synced || local.temporary;
  if (!isHeld) return [];
  const damage = damageOf(followed, local);
  if (damage === null || damage.kind === 'ready') return [];
  return [hold(`slot ${followed.name}`, { code: 'in_use_before_replacement', cause: damage.reason })];
}

/**
 * Ends the stream of a consumer that reads the copy here, which PostgreSQL allows from 16 on. Its slot on the primary would stay
 * behind and hold WAL there. When it reconnects, it looks up the primary's address again.
 */
function endReader(view: View, { name }: FollowedSlot): readonly Intent[] {
  const reader = view.memory.slots.get(name)?.reader ?? null;
  const isDue = reader?.isThere === true && view.nowMs - reader.sinceMs >= readerTimeoutMs;
  return isDue && configOf(view)?.pause === false ? [act({ kind: 'end_reader', slot: name })] : [];
}

/** Probes run one at a time, and leave a slot free for PostgreSQL's synchronization. */
function probe(view: View, look: ServerLook, followed: readonly FollowedSlot[]): readonly Intent[] {
  if (syncedSlots(look).length === 0 || !hasRoom(look, 2)) return [];
  if ([...view.running.values()].some(({ action }) => action.kind === 'probe_slot')) return [];
  for (const { name, position: target } of followed) {
    const local = localLogical(look, name);
    if (local?.synced !== true) continue;
    const isUsable = !local.temporary && lossOf(local) === null;
    if (!isUsable || !isReadDue(view, local)) continue;
    const action = { kind: 'probe_slot', slot: name, database: local.database, target } as const;
    if (mayStart(view, action).kind === 'pass') return [act(action)];
  }
  return [];
}
