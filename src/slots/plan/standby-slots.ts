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
// Cleanup. A copy that nobody follows retains WAL and catalog rows forever, so it must go. Dropping every slot that `status`
// lacks would be wrong: from 16 on a consumer can create its own slot on a standby, and nothing on disk tells that from a copy.
// So the ledger lists copies before they are made, and from 16 on any other slot is kept and reported. A former primary that no
// agent saw as one therefore keeps its old slots. That costs disk space, whereas the opposite error costs a consumer's position.
// The last copy of a slot that the primary has lost stays too, and no leftover is dropped while Consul is silent.

import { currentStatus } from '../../cluster/members.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot, Method } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import {
  configOf,
  findSlot,
  type FollowedSlot,
  followedSlots,
  freshLook,
  isIgnored,
  isTransient,
  localLogical,
  missingAmong,
  slotsBesides,
  syncedSlots,
} from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { consumersOwnSlots, isConsumersOwn } from '../view/cluster-slots.ts';
import { lossOf } from '../view/decodable.ts';
import { lastDropOf } from '../view/drop-records.ts';
import { excludedBecause } from '../view/exclusion.ts';
import { belongsTo } from '../view/incarnation.ts';
import { isLastCopy } from '../view/last-copy.ts';
import { mayRestartFor, methodsOf } from '../view/method.ts';
import { isReadDue } from '../view/reads.ts';
import { invalidSlots, isConfigCurrent } from '../view/retirement.ts';
import { consumerTimeoutMs, isConsumerIdle } from '../view/slot-memory.ts';
import { isStalled, mayNeedRepair, staysAhead } from '../view/stalled.ts';
import { templateFor } from '../view/templates.ts';
import { damageOf, isStillItsConsumers } from '../view/verdict.ts';
import { planAdvances } from './advances.ts';
import { hasRoom } from './budget.ts';
import { planCopy } from './copy.ts';
import { dropUnused } from './drop-unused.ts';
import { severalPrimaries } from './leader-key.ts';
import { mayStart } from './may-start.ts';
import { stuckNativeSlots } from './native-copies.ts';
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
    return [hold('slots', excluded), ...dropLeftovers(view, look, []), ...planTemplates(view, look, [])];
  const timeline = currentStatus(view.consul.keys)?.extras?.timeline;
  if (timeline !== look.timeline) {
    return [hold('slots', { code: 'other_timeline', timeline: look.timeline, primary: timeline ?? null })];
  }
  const missing = new Set(missingAmong(followed, look));
  const isMissing = (slot: FollowedSlot): boolean => missing.has(slot);
  const own = new Set(consumersOwnSlots(view.ledger, look).map(({ name }) => name));
  const left = followed.filter(({ name }) => own.has(name));
  const methodOf = methodsOf(view, look);
  const ours = followed.filter((slot) => !own.has(slot.name) && methodOf(slot) !== 'native');
  const present = ours.filter((slot) => !isMissing(slot));
  const unready = present.filter((slot) => mayNeedRepair(view, slot));
  const damaged = new Set(unready.filter((slot) => needsReplacement(view, look, slot)));
  const toCopy = ours.filter((slot) => isMissing(slot) || damaged.has(slot));
  const by = (method: Method): readonly FollowedSlot[] => toCopy.filter((slot) => methodOf(slot) === method);
  // A copy of the template could start as early as the slot that it replaces.
  const stalled = unready.filter(
    (slot) => !damaged.has(slot) && isStalled(view, look, slot) && isReplaceable(view, look, slot),
  );
  const fromTemplate = by('template');
  const toFileCopy = [...by('file_copy'), ...fromTemplate.filter((slot) => isFileCopyDue(view, look, slot))];
  // These may yet need a copy. If the template passed one whose consumer is idle, only a restart could provide it.
  const later = [
    ...left,
    ...present.filter((slot) => inTheWay(look, slot).length > 0),
    ...unready.filter((slot) => isOlder(view, look, slot) && isReplaceable(view, look, slot)),
  ].filter((slot) => methodOf(slot) === 'template' && slot.report.invalidation === null);
  const templates = planTemplates(view, look, [...fromTemplate, ...later]);
  const copyNow =
    fromTemplate.length > 1 && isTemplateCatchingUp(view, look, templates)
      ? []
      : fromTemplate.filter((slot) => !isFileCopyDue(view, look, slot));
  const upkeep: Intent[] = [];
  for (const slot of present) upkeep.push(...inTheWay(look, slot), ...endReader(view, slot));
  return [
    ...left.map(({ name }) => hold(`slot ${name}`, { code: 'name_taken_by_consumer' })),
    ...upkeep,
    ...planAdvances(view, look, present),
    ...probe(view, look, followed),
    ...planCopy(view, look, toFileCopy.filter(isMissing), [
      ...toFileCopy.filter((slot) => damaged.has(slot)),
      ...stalled,
      ...stuckNativeSlots(view, look),
    ]),
    ...templates,
    ...planTemplateCopies(
      view,
      look,
      copyNow.filter(isMissing),
      copyNow.filter((slot) => damaged.has(slot)),
    ),
    ...dropLeftovers(view, look, followed),
  ];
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

/** What blocks a followed slot here, so that it can be neither used nor replaced. */
function inTheWay(look: ServerLook, followed: FollowedSlot): readonly Intent[] {
  const local = findSlot(look, followed.name);
  if (local === undefined) return [];
  if (local.type === 'physical') return [hold(`slot ${followed.name}`, { code: 'physical_slot_here' })];
  const damage = local.active || local.synced || local.temporary ? damageOf(followed, local) : null;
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

/**
 * Whether a new copy must replace the slot: it is damaged, a different slot, stays ahead, or stays older than the primary's. A
 * copy also looks older when its agent died before it saved the ledger.
 */
export function needsReplacement(view: View, look: ServerLook, followed: FollowedSlot): boolean {
  const local = localLogical(look, followed.name);
  if (local === null) return false;
  const staysOlder = isConsumerIdle(view, followed.name) && isOlder(view, look, followed);
  const isUnusable = damageOf(followed, local) !== null || staysOlder || staysAhead(view, followed);
  return isUnusable && isReplaceable(view, look, followed);
}

function isOlder({ ledger }: View, look: ServerLook, followed: FollowedSlot): boolean {
  const local = localLogical(look, followed.name);
  return local !== null && !belongsTo(ledger, followed, local);
}

function isReplaceable(view: View, look: ServerLook, { name, report }: FollowedSlot): boolean {
  const local = localLogical(look, name);
  if (local === null || local.active || local.synced || local.temporary) return false;
  // While a database is being renamed, `status` and this server have different names for it.
  if (local.database !== report.database && !look.databases.includes(report.database)) return false;
  // The leader's `status` may be older than this setting.
  return !isIgnored(configOf(view), local);
}

/** Probes run one at a time, and leave a slot free for PostgreSQL's synchronization. */
function probe(view: View, look: ServerLook, followed: readonly FollowedSlot[]): readonly Intent[] {
  if (syncedSlots(look).length === 0 || !hasRoom(look, 2)) return [];
  if ([...view.running.values()].some(({ action }) => action.kind === 'probe_slot')) return [];
  for (const { name, position: target } of followed) {
    const local = localLogical(look, name);
    if (local?.synced !== true || local.temporary || lossOf(local) !== null || !isReadDue(view, local)) continue;
    const action = { kind: 'probe_slot', slot: name, database: local.database, target } as const;
    if (mayStart(view, action).kind === 'pass') return [act(action)];
  }
  return [];
}

/**
 * S4: drops copies that nobody follows, and leftovers of a former primary, because they hold WAL and xmin. Slots that consumers
 * created here for themselves stay, since nobody else has their position.
 */
function dropLeftovers(view: View, look: ServerLook, followed: readonly FollowedSlot[]): readonly Intent[] {
  const { config } = view;
  if (config === null || !config.failoverSlots.dropExtraSlots) return [];
  // The followed slots may have changed since Consul last answered.
  if (view.consul.contact.kind !== 'good') return [hold('leftover slots', { code: 'consul_silent' })];
  return slotsBesides(followed, look)
    .filter((slot) => !isTransient(slot) && !slot.synced && !isIgnored(config, slot))
    .filter((slot) => !isTemplateName(slot.name) && !isConsumersOwn(view.ledger, look, slot))
    .filter((slot) => !isLastCopy(view, slot))
    .map((slot) => dropLeftover(view, slot));
}

/**
 * `status` can also lack a slot because its entry is unreadable, or because the leader has no configuration. Then only the record
 * of its drop proves that the copy is not needed.
 */
function dropLeftover(view: View, slot: LogicalSlot): Intent {
  const subject = `slot ${slot.name}`;
  if (view.consul.keys?.status?.problem != null) return hold(subject, { code: 'drop_needs_key', key: 'status' });
  const droppedAt = lastDropOf(view.memory, slot.name)?.from ?? null;
  const isDropped = droppedAt !== null && slot.confirmedFlushLsn !== null && slot.confirmedFlushLsn <= droppedAt;
  const mayBeDeclared = !isConfigCurrent(view) || invalidSlots(view).size > 0;
  if (mayBeDeclared && !isDropped && excludedBecause(view) === null)
    return hold(subject, { code: 'drop_needs_key', key: 'config' });
  return dropUnused(view, slot, { code: 'not_followed' });
}
