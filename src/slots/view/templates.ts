import { onceForEach } from '../../base/once.ts';
import { slotLane } from '../../domain/lane.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { Reason, ReasonOf } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { isTemplateName, templateName, walHolderName } from '../../domain/template.ts';
import { majorOf } from '../../domain/version.ts';
import {
  configOf,
  findSlot,
  followedByName,
  type FollowedSlot,
  followedSlots,
  freshLook,
  logicalSlots,
} from '../../turn/select.ts';
import type { LocalView, View } from '../../turn/view.ts';
import { excludedBecause } from './exclusion.ts';
import { methodsOf, templatesSince } from './method.ts';

/**
 * How long the template slot stays after the last slot that needed it, so that a slot that is recreated can be copied at once. It is
 * short, because an operator may lower `wal_level` next, and PostgreSQL then refuses to start with any logical slot.
 */
const keptForMs = 10_000;

/**
 * The database of this standby's template slot; null = it needs none. One template serves all databases, because PostgreSQL
 * creates a copy in the database of the session that copies. The template's snapshot and catalog_xmin hold for the whole server.
 * PostgreSQL's own synchronisation needs the template too. It takes over a slot only where something on the standby already holds
 * the slot's WAL and catalog rows (FACTS 3).
 */
export function templateDatabase(view: View, look: ServerLook): string | null {
  const config = configOf(view);
  if (config === null) return null;
  const { failoverSlots } = config;
  if (look.role !== 'standby' || majorOf(look.versionNum) < templatesSince) return null;
  if (failoverSlots.method === 'file_copy' || excludedBecause(view) !== null) return null;
  const here = templateSlots(look)
    .filter(({ name, database }) => name === templateName(database) && look.databases.includes(database))
    .map(({ database }) => database);
  const { templateWantedAtMs } = view.memory;
  const isKept = here.length > 0 && templateWantedAtMs !== null && view.nowMs - templateWantedAtMs < keptForMs;
  if (!isKept && !isTemplateWanted(view, look)) return null;
  const among = here.length > 0 ? here : look.databases;
  return among.includes(usualDatabase) ? usualDatabase : (among[0] ?? null);
}

/** Usually nobody drops this database. Dropping a database would drop its template slot. */
const usualDatabase = 'postgres';

/** Whether a followed or declared slot can be copied from a template. */
export function isTemplateWanted(view: View, look: ServerLook): boolean {
  const config = configOf(view);
  if (config === null) return false;
  const { slots, failoverSlots } = config;
  const isThere = (database: string): boolean => look.databases.includes(database);
  const method = methodsOf(view, look);
  return (
    (followedSlots(view) ?? []).some((slot) => method(slot) !== 'file_copy' && isThere(slot.report.database)) ||
    [...slots.values()].some((declared) => declared.type === 'logical' && isThere(declared.database)) ||
    failoverSlots.templateDatabases.some(isThere)
  );
}

/** The template slot of a database on this server, in whatever state. */
export function templateIn(look: ServerLook, database: string): LogicalSlot | null {
  const slot = findSlot(look, templateName(database));
  return slot?.type === 'logical' && slot.database === database && !slot.temporary ? slot : null;
}

export const templateSlots = onceForEach((look: ServerLook): readonly LogicalSlot[] =>
  logicalSlots(look).filter((slot) => isTemplateName(slot.name) && !slot.temporary),
);

/** Why a template is unusable and must be created anew; null = it is usable. */
export function templateDamage(template: LogicalSlot): Reason | null {
  if (template.invalidation !== null) return { code: 'invalidated', on: null, by: template.invalidation };
  if (template.walStatus === 'lost') return { code: 'invalidated', on: null, by: 'wal_removed' };
  return template.walOnDisk === false ? { code: 'wal_missing', restartLsn: template.restartLsn } : null;
}

export type TemplateAnswer =
  | { readonly kind: 'usable'; readonly template: LogicalSlot; readonly position: Lsn }
  /** The template is being created. That takes as long as the oldest transaction on the primary. */
  | { readonly kind: 'making'; readonly why: Reason }
  /** The slot is older than the template, so a copy would begin after changes that the consumer still needs. */
  | { readonly kind: 'newer'; readonly why: ReasonOf<'older_than_template'> };

/** `usable` is sorted by position. */
const templatesToCopy = onceForEach((look: ServerLook) => {
  const templates = templateSlots(look).filter(({ name }) => name !== walHolderName);
  const usable = templates.flatMap((template) => {
    const { confirmedFlushLsn: at } = template;
    return at === null || templateDamage(template) !== null
      ? []
      : [{ kind: 'usable', template, position: at } as const];
  });
  return { first: templates[0], usable: usable.sort(byPosition) };
});

/** Whether the slot can be copied from a template now, or what it waits for. */
export function templateFor(look: ServerLook, { position }: FollowedSlot): TemplateAnswer {
  const { first, usable } = templatesToCopy(look);
  if (first === undefined) return { kind: 'making', why: { code: 'template_missing' } };
  const nearest = usable.findLast((one) => one.position <= position);
  if (nearest !== undefined) return nearest;
  const [oldest] = usable;
  if (oldest !== undefined) {
    const positions = { position, templatePosition: oldest.position };
    return { kind: 'newer', why: { code: 'older_than_template', template: oldest.template.name, ...positions } };
  }
  const damage = templateDamage(first);
  return damage === null
    ? { kind: 'making', why: { code: 'template_being_created', template: first.name } }
    : { kind: 'making', why: { code: 'template_damaged', template: first.name, cause: damage } };
}

function byPosition(a: { readonly position: Lsn }, b: { readonly position: Lsn }): number {
  return a.position === b.position ? 0 : a.position < b.position ? -1 : 1;
}

/** The template slots that are usable now, for the member key: database → position. */
export function usableTemplates(local: LocalView): ReadonlyMap<string, Lsn> {
  const look = freshLook(local);
  const usable = new Map<string, Lsn>();
  if (look?.role !== 'standby') return usable;
  for (const template of templateSlots(look)) {
    if (template.confirmedFlushLsn === null || templateDamage(template) !== null) continue;
    if (template.name === templateName(template.database)) usable.set(template.database, template.confirmedFlushLsn);
  }
  return usable;
}

/**
 * Whether something on this standby waits until the primary logs its running transactions. That is a template in creation, or a
 * slot whose restart position must move before it is known to decode without a loss (FACTS 2).
 */
export function waitsForSnapshot(view: View): boolean {
  const look = freshLook(view.local);
  if (look?.role !== 'standby' || majorOf(look.versionNum) < templatesSince) return false;
  const database = templateDatabase(view, look);
  if (database !== null && templateIn(look, database)?.confirmedFlushLsn == null) return true;
  return unprovenIn(view.ledger).some((name) => {
    const local = findSlot(look, name);
    if (local?.type !== 'logical' || local.synced || !followedByName(view).has(name)) return false;
    // The end of the copy is the proof.
    return view.running.get(slotLane(name))?.action.kind !== 'copy_from_template';
  });
}

const unprovenIn = onceForEach((ledger: View['ledger']): readonly string[] =>
  [...(ledger?.slots ?? [])].filter(([, { decodable }]) => !decodable).map(([name]) => name),
);
