import { memberSlotIn } from '../../cluster/names.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import { anySite } from '../../domain/hints/site.ts';
import type { Problem } from '../../domain/problem.ts';
import type { Reason } from '../../domain/reason.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { decodingOf, type ServerLook } from '../../domain/server.ts';
import { matchesFilter } from '../../domain/slot-filter.ts';
import { type DeclaredSlot, invalidationOf, type LogicalSlot, type Slot } from '../../domain/slot.ts';
import { isTemplateName, templateName, templatePlugin } from '../../domain/template.ts';
import { majorOf } from '../../domain/version.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import {
  configOf,
  findSlot,
  freshLook,
  isIgnored,
  isTransient,
  physicalSlots,
  slotFailure,
} from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { matchesDeclaration, undeclaredSlots, unmetDeclarations } from '../view/declarations.ts';
import { lastDropOf } from '../view/drop-records.ts';
import { isToBeMarked } from '../view/marks.ts';
import { templatesSince } from '../view/method.ts';
import { undecodableWith } from '../view/output-plugins.ts';
import { wantedPhysicalSlots } from '../view/physical-slots.ts';
import { awaitedPublications } from '../view/publications.ts';
import { hasRoom, roomProblem, roomReason } from './budget.ts';
import { correctDeclaration } from './declaration-advice.ts';
import { dropUnused } from './drop-unused.ts';
import { mayPublish } from './leader-key.ts';
import { planPrimaryDrops } from './primary-drops.ts';
import { publicationProblems } from './publication-problems.ts';
import { mayRecreate, undeclaredRecreations } from './recreation.ts';
import { isMade, retirementProblems } from './retiring-slots.ts';
import { isLossRecorded } from './slot-history.ts';
import { wantedLost } from './status.ts';
import { walLevelProblem } from './wal-level.ts';

/** How long a declared slot's creation waits for the standbys' templates. A standby without one gets the slot later. */
const templateTimeoutMs = 3_000;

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
  const requested = undeclaredRecreations(view, look).map(
    ([name, slot]) => [name, { ...slot, type: 'logical' }] as const,
  );
  // Slots of one database are cheaper to create in the same wave.
  const byDatabase = Map.groupBy(
    [...unmetDeclarations(view.config, look), ...requested],
    ([, slot]) => slot.type === 'logical' && slot.database,
  );
  for (const [name, declared] of [...byDatabase.values()].flat()) {
    if (declared.type !== 'logical') continue;
    const slot = findSlot(look, name);
    if (slot === undefined) intents.push(untilDropConfirmed(view, name) ?? createLogical(view, look, name, declared));
    else if (slot.type === 'logical') intents.push(...replaceLost(view, look, slot));
  }
  for (const name of wantedPhysicalSlots(view).keys()) {
    if (findSlot(look, name) === undefined) {
      intents.push(
        untilDropConfirmed(view, name) ??
          (hasRoom(look, 1)
            ? act({ kind: 'create_physical_slot', slot: name })
            : hold(`slot ${name}`, roomReason(look))),
      );
    }
  }
  const isCreation = (intent: Intent): boolean => intent.kind === 'act' && intent.action.kind === 'create_logical_slot';
  return [
    ...(isLedgerBehind(view) ? intents.filter((intent) => !isCreation(intent)) : intents),
    ...dropTemplates(view, look),
    ...keptByFilter(view, view.config, look),
    ...planPrimaryDrops(view),
  ];
}

const mostUnsaved = 16;

/** `status` waits until the saved ledger lists every slot. Without a pause between waves, it would wait until the last one. */
function isLedgerBehind({ ledger, savedLedger, failures }: View): boolean {
  return !failures.has('save_ledger') && (ledger?.slots.size ?? 0) - (savedLedger?.slots.size ?? 0) > mostUnsaved;
}

function createLogical(
  view: View,
  look: ServerLook,
  name: string,
  declared: Extract<DeclaredSlot, { type: 'logical' }>,
): Intent {
  const lost = wantedLost(view, look).get(name);
  if (lost !== undefined && !mayRecreate(view, name, lost)) {
    return hold(`slot ${name}`, { code: 'loss_would_be_hidden', why: lost.why, from: lost.from });
  }
  // Once the slot exists again, only `slot_history` shows the loss, so the record comes first.
  if (lost !== undefined && !isLossRecorded(view.memory, name, lost.from))
    return hold(`slot ${name}`, { code: 'loss_not_recorded' });
  const reason = obstacle(view.config, look, name, declared);
  if (reason !== null) return hold(`slot ${name}`, { code: 'problem', problem: reason.code, what: reason.what });
  const refused = undecodableWith(look, declared.plugin) ?? awaitedPublications(look, name, declared);
  if (refused !== null) return hold(`slot ${name}`, refused);
  const isDeclared = view.config?.slots.has(name) === true;
  const waiting = isDeclared ? withoutTemplate(view, look, name, declared) : [];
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
  return act({
    kind: 'create_logical_slot',
    slot: name,
    database,
    plugin,
    failover,
    ...(isDeclared ? {} : { isUndeclared: true }),
  });
}

/**
 * An invalidated slot stays, so that everybody can see the loss. Only on request it is dropped and made again, once its
 * loss is on record (S3).
 */
function replaceLost(view: View, look: ServerLook, slot: LogicalSlot): readonly Intent[] {
  const lost = wantedLost(view, look).get(slot.name);
  if (lost === undefined || invalidationOf(slot) === null || isTransient(slot)) return [];
  if (!mayRecreate(view, slot.name, lost)) {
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
      .map(([member]) => memberSlotIn(view.consul.keys, member)),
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
  config: DynamicConfig | null,
  look: ServerLook,
  name: string,
  declared: Extract<DeclaredSlot, { type: 'logical' }>,
): Problem | null {
  if (!look.databases.includes(declared.database)) {
    return {
      code: 'slot_database_missing',
      subject: name,
      severity: 'error',
      what: `slots.${name}.database is ${declared.database}, which is not a database of this cluster (there are ${look.databases.join(', ')})`,
      fix: hints.slot_database_missing(anySite, correctDeclaration(config, name, 'database')),
    };
  }
  if (decodingOf(look) === 'off') return walLevelProblem(look);
  return hasRoom(look, 1) ? null : roomProblem(look);
}

/** What keeps slots on the primary from matching their declaration. */
export function declaredSlotProblems(view: View): readonly Problem[] {
  const look = freshLook(view.local);
  const problems = [...retirementProblems(view)];
  if (look?.role !== 'primary' || view.config === null) return problems;
  problems.push(...publicationProblems(view, view.config, look));
  for (const [name, declared] of unmetDeclarations(view.config, look)) {
    const slot = findSlot(look, name);
    if (declared.type === 'physical') {
      if (slot?.type === 'logical') problems.push(conflict(view.config, 'a physical slot', slot));
      continue;
    }
    if (slot === undefined) {
      const reason = obstacle(view.config, look, name, declared);
      if (reason !== null) problems.push(reason);
      const failure = slotFailure(view, 'create_logical_slot', name);
      if (failure !== undefined) problems.push(creationFailed(view.config, name, failure.message));
    } else if (slot.type !== 'logical' || !matchesDeclaration(slot, declared)) {
      problems.push(conflict(view.config, `${declared.plugin} in ${declared.database}`, slot));
    }
  }
  return problems;
}

/** The existing slot may have a consumer, so it stays protected. The declaration may be a mistake, so its slot is not created. */
function conflict(config: DynamicConfig, declared: string, slot: Slot): Problem {
  const { name } = slot;
  const found = slot.type === 'logical' ? `${slot.plugin} in ${slot.database}` : 'a physical slot';
  const consequence =
    slot.type === 'logical'
      ? 'the existing slot stays protected and keeps its copies on the standbys, and the declared one is not created'
      : 'the declared slot is not created, so its consumer is not protected';
  const areLogical = slot.type === 'logical' && config.slots.get(name)?.type === 'logical';
  return {
    code: 'slot_conflict',
    subject: name,
    severity: 'error',
    what: `slots.${name} is declared as ${declared}, but the server has ${found} under that name: ${consequence}`,
    fix: hints.slot_conflict(anySite, name, correctDeclaration(config, name), areLogical),
  };
}

function creationFailed(config: DynamicConfig, name: string, message: string): Problem {
  return {
    code: 'slot_creation_failed',
    subject: name,
    severity: 'error',
    what: `the declared slot ${name} could not be created: ${message}`,
    fix: hints.slot_creation_failed(anySite, correctDeclaration(config, name)),
  };
}

/** A template has no consumer, so its drop needs neither a grace period nor a record. */
function dropTemplates(view: View, look: ServerLook): readonly Intent[] {
  return look.slots
    .filter((slot) => isTemplateName(slot.name) && isMade(view, slot) && !isTransient(slot))
    .filter((slot) => view.config?.slots.has(slot.name) === false)
    .filter((slot) => !isLastLogical(look, slot) || view.memory.uncreated.size === 0)
    .map((slot) => dropUnused(view, slot, { code: 'no_template_on_primary' }));
}

/** Explains why a slot that slotkeeper created stays although it is no longer declared. */
function keptByFilter(view: View, config: DynamicConfig, look: ServerLook): readonly Intent[] {
  return undeclaredSlots(config, look)
    .filter((slot) => slot.type === 'logical')
    .filter((slot) => isMade(view, slot) && !config.slots.has(slot.name) && !isTemplateName(slot.name))
    .filter((slot) => !isIgnored(config, slot) && matchesFilter(config.failoverSlots.synchronizeSlotNames ?? [], slot))
    .map(({ name }) => hold(`slot ${name}`, { code: 'drop_waits', cause: { code: 'undeclared' }, until: 'asked_for' }));
}

/** A new slot of this name would hide that the drop has happened, so the record is confirmed first. */
function untilDropConfirmed({ memory }: View, name: string): Intent | null {
  return lastDropOf(memory, name)?.state === 'planned' ? hold(`slot ${name}`, { code: 'drop_not_recorded' }) : null;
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
