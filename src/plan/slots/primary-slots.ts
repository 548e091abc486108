import type { Problem } from '../../domain/problem.ts';
import type { DropObstacle } from '../../domain/reason-words/held.ts';
import { type Reason, sentenceOf } from '../../domain/reason.ts';
import { decodingOf, type ServerLook } from '../../domain/server.ts';
import { matchesFilter } from '../../domain/slot-filter.ts';
import type { DeclaredSlot, LogicalSlot, Slot } from '../../domain/slot.ts';
import { invalidationOf, slotNameFromMemberName } from '../../domain/slot.ts';
import { isTemplateName, templateName, templatePlugin } from '../../domain/template.ts';
import { majorOf } from '../../domain/version.ts';
import { configOf, findSlot, freshLook, isIgnored, isTransient, physicalSlots } from '../../view/select.ts';
import { isOtherIdentity } from '../../view/slots/first-positions.ts';
import { isToBeMarked } from '../../view/slots/marks.ts';
import { templatesSince } from '../../view/slots/method.ts';
import { undecodableWith } from '../../view/slots/output-plugins.ts';
import { wantedPhysicalSlots } from '../../view/slots/physical-slots.ts';
import type { View } from '../../view/view.ts';
import type { Intent } from '../intent.ts';
import { act, hold } from '../intent.ts';
import { mayPublish } from '../leadership.ts';
import { hasRoom, roomProblem, roomReason } from './budget.ts';
import { isLossRecorded } from './slot-history.ts';
import { matchesDeclaration, wantedLost } from './status.ts';

/** How long a declared slot's creation waits for the standbys' templates. A standby without one gets the slot later. */
const templateTimeoutMs = 3_000;
/** A slot that nobody has used for this long counts as abandoned. A consumer that only restarts is back sooner. */
const unusedForMs = 10_000;

/**
 * Declared slots on the primary: created when missing, and dropped when slotkeeper made them and they are no longer declared (S3,
 * S4).
 */
export function planPrimarySlots(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look?.role !== 'primary' || !mayPublish(view)) return [];
  if (view.config === null) return [hold('slots', { code: 'no_config' })];
  if (view.ledger === null) return [hold('slots', { code: 'no_ledger' })];
  const intents: Intent[] = [];
  for (const [name, declared] of view.config.slots) {
    if (declared.type !== 'logical') continue;
    const slot = findSlot(look, name);
    if (slot === undefined) intents.push(createLogical(view, look, name, declared));
    else if (slot.type === 'logical') intents.push(...replaceLost(view, look, slot));
  }
  for (const name of wantedPhysicalSlots(view).keys()) {
    if (findSlot(look, name) === undefined) {
      intents.push(
        hasRoom(look, 1) ? act({ kind: 'create_physical_slot', slot: name }) : hold(`slot ${name}`, roomReason(look)),
      );
    }
  }
  return [...intents, ...dropUndeclared(view, look)];
}

function createLogical(
  view: View,
  look: ServerLook,
  name: string,
  declared: Extract<DeclaredSlot, { type: 'logical' }>,
): Intent {
  const lost = wantedLost(view, look).get(name);
  if (lost !== undefined && configOf(view)?.failoverSlots.recreateLost !== true) {
    return hold(`slot ${name}`, { code: 'loss_would_be_hidden', why: lost.why, from: lost.from });
  }
  // Once the slot exists again, only `slot_history` shows the loss, so the record comes first.
  if (lost !== undefined && !isLossRecorded(view.memory, name, lost.from))
    return hold(`slot ${name}`, { code: 'loss_not_recorded' });
  const reason = obstacle(look, name, declared);
  if (reason !== null) return hold(`slot ${name}`, { code: 'problem', problem: reason.code, what: reason.what });
  const refused = undecodableWith(look, declared.plugin);
  if (refused !== null) return hold(`slot ${name}`, refused);
  const waiting = withoutTemplate(view, look, name, declared);
  if (waiting.length > 0 && decodingOf(look) === 'on_demand') {
    // Standbys can have a logical slot only while the primary has one. This one stays until the declared slot exists.
    const { database } = declared;
    return act({
      kind: 'create_logical_slot',
      slot: templateName(database),
      database,
      plugin: templatePlugin,
      failover: false,
    });
  }
  if (waiting.length > 0) {
    return hold(`slot ${name}`, { code: 'templates_first', members: waiting });
  }
  const { database, plugin } = declared;
  const failover = isToBeMarked(view, look, name);
  return act({ kind: 'create_logical_slot', slot: name, database, plugin, failover });
}

/**
 * An invalidated slot stays, so that everybody can see the loss. Only with `recreate_lost` it is dropped and made again, once its
 * loss is on record (S3).
 */
function replaceLost(view: View, look: ServerLook, slot: LogicalSlot): readonly Intent[] {
  const lost = wantedLost(view, look).get(slot.name);
  if (lost === undefined || invalidationOf(slot) === null) return [];
  if (configOf(view)?.failoverSlots.recreateLost !== true) {
    return [hold(`slot ${slot.name}`, { code: 'lost_for_consumer', why: lost.why, from: lost.from })];
  }
  if (!isLossRecorded(view.memory, slot.name, lost.from))
    return [hold(`slot ${slot.name}`, { code: 'loss_not_recorded' })];
  const cause: Reason = { code: 'lost', why: lost.why };
  return [dropUnused(view, slot, { code: 'recreated', cause })];
}

/** The standbys that still lack a template for this database; none once the wait has taken too long. */
function withoutTemplate(
  view: View,
  look: ServerLook,
  name: string,
  { database }: Extract<DeclaredSlot, { type: 'logical' }>,
): readonly string[] {
  const method = configOf(view)?.failoverSlots.method;
  if (majorOf(look.versionNum) < templatesSince || method === 'file_copy') return [];
  const sinceMs = view.memory.uncreated.get(name) ?? view.nowMs;
  // That transaction delays the slot as well as the templates. A template waits for one more generation of transactions than a
  // slot. So a slot that is begun at the same time would be older than the template.
  const { oldestTransaction: oldest } = look;
  const isOpenSince = oldest !== null && view.nowMs - oldest.ageMs < sinceMs;
  if (view.nowMs - sinceMs >= templateTimeoutMs && !isOpenSince) return [];
  const members = [...(view.consul.keys?.members ?? [])];
  // When agents start together, a standby may stream before its member key exists.
  const known = new Set(
    members
      .filter(([, { value }]) => value?.extras?.upstream != null)
      .map(([member]) => slotNameFromMemberName(member)),
  );
  const strangers = physicalSlots(look).filter((slot) => slot.active && !known.has(slot.name));
  const withoutOne = members
    .filter(([member, { value, session }]) => {
      if (member === view.self.name || session === null || value?.extras == null) return false;
      const isStandby = value.role === 'replica' && value.state === 'running';
      return isStandby && !value.tags.nofailover && !value.tags.nostream && !value.extras.templates.has(database);
    })
    .map(([member]) => member);
  return [...withoutOne, ...strangers.map((slot) => `the standby behind the slot ${slot.name}`)].sort();
}

function obstacle(
  look: ServerLook,
  name: string,
  declared: Extract<DeclaredSlot, { type: 'logical' }>,
): Problem | null {
  if (!look.databases.includes(declared.database)) {
    return {
      code: 'slot_database_missing',
      severity: 'error',
      what: `slots.${name}.database is ${declared.database}, which is not a database of this cluster (there are ${look.databases.join(', ')})`,
      fix: `create the database, or correct slots.${name}.database with \`slotkeeper edit-config\``,
    };
  }
  if (decodingOf(look) === 'off') {
    return {
      code: 'wal_level',
      severity: 'error',
      what: `wal_level is ${look.settings.walLevel}, logical slots need logical`,
      fix: '`ALTER SYSTEM SET wal_level = logical;` then restart the server',
    };
  }
  return hasRoom(look, 1) ? null : roomProblem(look);
}

/** What keeps slots on the primary from matching their declaration. */
export function declaredSlotProblems(view: View): readonly Problem[] {
  const look = freshLook(view.local);
  if (look?.role !== 'primary' || view.config === null) return [];
  const problems: Problem[] = [];
  for (const [name, declared] of view.config.slots) {
    const slot = findSlot(look, name);
    if (declared.type === 'physical') {
      if (slot?.type === 'logical') problems.push(conflict('a physical slot', slot));
      continue;
    }
    if (slot === undefined) {
      const reason = obstacle(look, name, declared);
      if (reason !== null) problems.push(reason);
      const failure = view.failures.get(`create_logical_slot:${name}`);
      if (failure !== undefined) problems.push(creationFailed(name, failure.message));
    } else if (slot.type !== 'logical' || !matchesDeclaration(slot, declared)) {
      problems.push(conflict(`${declared.plugin} in ${declared.database}`, slot));
    }
  }
  return problems;
}

/** The existing slot may have a consumer, so it stays protected. The declaration may be a mistake, so its slot is not created. */
function conflict(declared: string, slot: Slot): Problem {
  const { name } = slot;
  const found = slot.type === 'logical' ? `${slot.plugin} in ${slot.database}` : 'a physical slot';
  const consequence =
    slot.type === 'logical'
      ? 'the slot that is there stays followed and keeps its copies on the standbys, the declared one is not made'
      : 'the declared slot is not made, so there is nothing to protect for its consumer';
  return {
    code: 'slot_conflict',
    severity: 'error',
    what: `slots.${name} is declared as ${declared}, but the server has ${found} under that name: ${consequence}`,
    fix: `correct slots.${name} with \`slotkeeper edit-config\`, or drop the slot on the primary when nobody needs it`,
  };
}

function creationFailed(name: string, message: string): Problem {
  return {
    code: 'slot_creation_failed',
    severity: 'error',
    what: `the declared slot ${name} could not be made: ${message}`,
    fix: `correct slots.${name} with \`slotkeeper edit-config\`, or install what is missing on the server`,
  };
}

/**
 * S4: on the primary, slotkeeper drops only slots that it made, and only when nothing asks for them any more. Without a
 * configured filter, the default one does not count: it is for slots that others made.
 */
function dropUndeclared(view: View, look: ServerLook): Intent[] {
  const config = configOf(view);
  if (config === null) return [];
  const filter = config.failoverSlots.synchronizeSlotNames ?? [];
  const intents: Intent[] = [];
  for (const slot of look.slots) {
    const known = view.ledger?.slots.get(slot.name);
    // Somebody else has re-created the slot under the same name.
    const isOther = slot.type === 'logical' && isOtherIdentity(known?.identity ?? null, slot.identity);
    if (known?.made !== true || isOther || config.slots.has(slot.name)) continue;
    if (slot.type === 'physical' && wantedPhysicalSlots(view).has(slot.name)) continue;
    if (isTransient(slot) || (isIgnored(config, slot) && !isTemplateName(slot.name))) continue;
    if (isTemplateName(slot.name)) {
      if (isLastLogical(look, slot) && view.memory.uncreated.size > 0) continue;
      intents.push(dropUnused(view, slot, { code: 'no_template_on_primary' }));
      continue;
    }
    const cause: Reason = { code: 'undeclared' };
    const isAskedFor = slot.type === 'logical' && matchesFilter(filter, slot);
    if (isAskedFor) intents.push(hold(`slot ${slot.name}`, { code: 'drop_waits', cause, until: 'asked_for' }));
    else if (slot.type === 'physical' || isAbandoned(view, slot)) intents.push(dropUnused(view, slot, cause));
    else
      intents.push(hold(`slot ${slot.name}`, { code: 'drop_waits_for_disuse', cause, seconds: unusedForMs / 1_000 }));
  }
  return intents;
}

/** Whether the consumer is gone, and not only restarting. */
function isAbandoned(view: View, slot: LogicalSlot): boolean {
  const idle = view.memory.native.idle.get(slot.name);
  return !slot.active && idle !== undefined && view.nowMs - idle.sinceMs >= unusedForMs;
}

/**
 * Whether this is the primary's last logical slot. With `wal_level = replica`, PostgreSQL 19 invalidates the standbys' slots when
 * that one is dropped.
 */
function isLastLogical({ slots, settings }: ServerLook, { name }: Slot): boolean {
  const isOther = (slot: Slot): boolean =>
    slot.type === 'logical' && slot.name !== name && slot.confirmedFlushLsn !== null;
  return settings.effectiveWalLevel !== null && settings.walLevel !== 'logical' && !slots.some(isOther);
}

/** Drops the slot, or waits: without a configuration, during a pause, or while the slot is in use. */
export function dropUnused(
  view: View,
  slot: { readonly name: string; readonly type: 'logical' | 'physical'; readonly active: boolean },
  cause: Reason,
): Intent {
  const waits = (until: DropObstacle): Intent => hold(`slot ${slot.name}`, { code: 'drop_waits', cause, until });
  if (view.config === null) return waits('no_config');
  if (view.config.pause) return waits('paused');
  if (slot.active) return waits('in_use');
  const role = view.local.look?.role ?? 'primary';
  return act({ kind: 'drop_slot', slot: slot.name, type: slot.type, role, why: sentenceOf(cause) });
}
