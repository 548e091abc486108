// The template: how a standby gets a slot without a restart, from PostgreSQL 16 on.
//
// A standby of those versions can create a logical slot, so it seems enough to create each one that appears on the primary. But
// a new slot begins at the present, and a slot cannot be moved back. The copy would be ahead of its consumer, and useless until
// the consumer has passed it, which an idle one never does.
//
// So the standby creates one slot in advance, the template, and keeps it just behind the primary. When `status` lists a new
// slot, the template is older than that slot. `pg_copy_logical_replication_slot` makes the copy from it, with the new slot's
// name and plugin, and the copy is advanced to the consumer's position.
//
// - One template serves all databases. PostgreSQL creates a slot's copy in the database of the calling session. Snapshots and
//   `catalog_xmin` are server-wide, and the primary's slot protects the rows. A template per database would be younger than the
//   first slot in a new database.
// - The template must move, or it would retain WAL, but must never pass a slot that the standby has not heard of yet. So the
//   primary sets the limit. `template_lsn` is the end of the WAL as read before the slots in the same poll, or the start of a
//   slot that is still being created.
// - A declared slot waits up to three seconds for the standbys' templates, or while an older transaction is open. Otherwise the
//   first slot would be older than any template, and would reach the standbys only after its consumer had moved.
// - For a slot that is older all the same, the template stands still until the consumer has passed it. If it kept following the
//   primary, a lagging consumer would never do so. It gives up on a consumer that has not moved for half a minute, which would
//   otherwise pin WAL. Such a slot needs a file copy, as does one with `two_phase`, which a slot's copy does not inherit.
// - Creating the template waits until the primary logs its running transactions. The standby asks for that with `wants_snapshot`
//   in its member key, and the primary logs them while that is set, at first every 200 ms (`snapshots.ts`). It is state and not
//   a message, so a restart of either side loses nothing.

import { currentStatus } from '../../cluster/members.ts';
import { laneOf } from '../../domain/action-table.ts';
import { keyOf } from '../../domain/action.ts';
import { advanceBytes } from '../../domain/advance-cost.ts';
import { slotLane } from '../../domain/lane.ts';
import { type Lsn, minLsn } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import { decodingOf, type ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { templateName, walHolderName } from '../../domain/template.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { findSlot, type FollowedSlot } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { mayMoveRestart } from '../view/advances.ts';
import { allowanceLeft } from '../view/allowance.ts';
import { undecodableWith } from '../view/output-plugins.ts';
import { pauseAfterRead } from '../view/reads.ts';
import { templateDamage, templateDatabase, templateFor, templateIn, templateSlots } from '../view/templates.ts';
import { damageOf } from '../view/verdict.ts';
import { planAnchor } from './anchor.ts';
import { hasRoom, roomReason } from './budget.ts';
import { dropUnused } from './drop-unused.ts';
import { isMakingWay } from './native-orphans.ts';
import { tableSyncsToCopy } from './table-sync-copies.ts';

/** A template may lag a little. Each copy of it decodes again what it lags behind. */
const advanceEveryMs = 2_000;
/** A primary that writes logs its running transactions every 15 s. */
const snapshotWithinMs = 20_000;

/** The template does not wait for a consumer that has confirmed nothing for this long, because a template that stays holds WAL. */
const consumerPauseMs = 30_000;

/**
 * The template slot of this standby. It is created when needed, kept just behind the primary, re-created when damaged, and
 * dropped when unneeded. `waiting`: the followed slots that still need a copy of it.
 */
export function planTemplates(view: View, look: ServerLook, waiting: readonly FollowedSlot[]): readonly Intent[] {
  const database = templateDatabase(view, look);
  const name = database === null ? null : templateName(database);
  const intents: Intent[] = [];
  if (database !== null) {
    const template = templateIn(look, database);
    const damage = template === null ? null : templateDamage(template);
    if (template === null) intents.push(createTemplate(look, database));
    else if (damage !== null) intents.push(dropUnused(view, template, { code: 'template_recreated', cause: damage }));
    // While copies are dropped for PostgreSQL's own slots, the template must hold what those slots need.
    else if (!isMakingWay(view, look))
      intents.push(...advanceTemplate(view, template, [...waiting, ...tableSyncsToCopy(view, look)]));
  }
  for (const template of templateSlots(look)) {
    if (template.name === walHolderName) intents.push(...planAnchor(view, look, template));
    else if (template.name !== name) intents.push(dropUnused(view, template, { code: 'template_unneeded' }));
  }
  return intents;
}

function createTemplate(look: ServerLook, database: string): Intent {
  const name = templateName(database);
  const subject = `template slot ${name}`;
  if (findSlot(look, name) !== undefined) return hold(subject, { code: 'name_taken' });
  if (!hasRoom(look, 1)) return hold(subject, roomReason(look));
  if (look.settings.primarySlotName === '') return hold(subject, { code: 'no_primary_slot_name' });
  if (!look.settings.hotStandbyFeedback) return hold(subject, { code: 'feedback_not_on' });
  if (decodingOf(look) !== 'on') return hold(subject, { code: 'primary_without_slots' });
  return act({ kind: 'create_template', slot: name, database });
}

/**
 * A template stays behind every slot that may still be copied from it. So it stays behind the position after which new slots
 * begin, by `status`, and behind the slots that are missing here now.
 */
function advanceTemplate(view: View, template: LogicalSlot, waiting: readonly FollowedSlot[]): readonly Intent[] {
  const from = template.confirmedFlushLsn;
  const limit = currentStatus(view.consul.keys)?.extras?.templateLsn ?? null;
  if (from === null || limit === null || template.active) return [];
  // If the template moved on while consumers are behind it, they might never pass it.
  const isWaitedFor = (slot: FollowedSlot): boolean =>
    slot.position < from &&
    view.nowMs - (view.memory.consumers.get(slot.name)?.movedAtMs ?? -Infinity) < consumerPauseMs;
  if (waiting.some(isWaitedFor)) return [];
  // A copy that has begun can still wait for a connection, while its consumer has moved on.
  const begun = [...view.running.values()].flatMap(({ action }) =>
    action.kind === 'copy_from_template' ? [action.target] : [],
  );
  const target = [...waiting.map(({ position }) => position), ...begun]
    .filter((position) => position >= from)
    .reduce((least: Lsn, position) => minLsn(least, position), limit);
  if (target <= from || !isAdvanceDue(view, template, target)) return [];
  return [act({ kind: 'advance_logical_slot', slot: template.name, database: template.database, target })];
}

/** Only the template's `restart_lsn` matters, because each copy reads from there. So it never overdraws the allowance for less. */
function isAdvanceDue(view: View, template: LogicalSlot, target: Lsn): boolean {
  const last = view.memory.slots.get(template.name)?.lastAdvance ?? null;
  if (last === null) return true;
  const pausedMs = view.nowMs - last.endedAtMs;
  if (pausedMs < Math.max(advanceEveryMs, last.tookMs)) return false;
  if (mayMoveRestart(view, template) || advanceBytes(template.restartLsn, target) <= allowanceLeft(view)) return true;
  // While no consumer moves, only an attempt shows whether `restart_lsn` can. If the last one failed, a transaction may be open.
  const hasMoved = last.unmovedDespite === undefined;
  return pausedMs >= (hasMoved ? snapshotWithinMs : Math.max(snapshotWithinMs, pauseAfterRead(view, template.name)));
}

const farBehindBytes = 4n * 1024n * 1024n;

/**
 * Whether a long advance of the template is running or among `planned`. Each copy that did not wait for it would decode the same
 * WAL. Copies begin in the pause after it, or once it has failed.
 */
export function isTemplateCatchingUp(
  { running, failures }: View,
  look: ServerLook,
  planned: readonly Intent[],
): boolean {
  const actions = planned.flatMap((intent) => (intent.kind === 'act' ? [intent.action] : []));
  return templateSlots(look).some(({ name, confirmedFlushLsn: from }) => {
    const action = running.get(slotLane(name))?.action ?? actions.find((each) => laneOf(each) === slotLane(name));
    if (action?.kind !== 'advance_logical_slot' || from === null || failures.has(keyOf(action))) return false;
    return action.target - from >= farBehindBytes;
  });
}

/**
 * Creates slots as copies of a template, advanced to the consumer's position. An unusable slot is dropped first, but only when
 * its replacement can be made at once.
 */
export function planTemplateCopies(
  view: View,
  look: ServerLook,
  missing: readonly FollowedSlot[],
  damaged: readonly FollowedSlot[],
): readonly Intent[] {
  let added = 0;
  return [...missing, ...damaged].flatMap((slot): readonly Intent[] => {
    const subject = `slot ${slot.name}`;
    if (slot.report.invalidation !== null) return [];
    const answer = templateFor(look, slot);
    if (answer.kind !== 'usable') return [hold(subject, answer.why)];
    const local = findSlot(look, slot.name);
    if (local?.type === 'logical') {
      const why = damageOf(slot, local);
      const cause: Reason = why === null || why.kind === 'ready' ? { code: 'stays_ahead' } : why.reason;
      return [dropUnused(view, local, { code: 'recreated', cause })];
    }
    added += 1;
    if (!hasRoom(look, added)) return [hold(subject, roomReason(look))];
    const { database, plugin } = slot.report;
    const refused = undecodableWith(look, plugin);
    if (refused !== null) return [hold(subject, refused)];
    const { name: template } = answer.template;
    return [act({ kind: 'copy_from_template', slot: slot.name, template, database, plugin, target: slot.position })];
  });
}
