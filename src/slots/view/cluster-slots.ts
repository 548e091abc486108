import { onceForEach, onceForEachPair, onceForInputs } from '../../base/once.ts';
import { currentStatus } from '../../cluster/members.ts';
import { runningTableSyncs } from '../../cluster/table-syncs.ts';
import type { Status } from '../../domain/cluster.ts';
import { slotLane } from '../../domain/lane.ts';
import type { Ledger } from '../../domain/local.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import { majorOf } from '../../domain/version.ts';
import { followedByName, type FollowedSlot, followedSlots, freshLook, logicalSlots } from '../../turn/select.ts';
import type { LocalView, View } from '../../turn/view.ts';
import { isOtherIdentity } from './first-positions.ts';
import { templatesSince } from './method.ts';

// From PostgreSQL 16 on, consumers can create their own slots on a standby. Such a slot belongs to that consumer only, so
// slotkeeper must never take it for a copy.

const asSet = onceForEach((names: readonly string[]): ReadonlySet<string> => new Set(names));

/** Updates `Ledger.clusterSlots`. `before`: the view before this observation. */
export function rememberClusterSlots(before: View, view: View): View {
  const look = freshLook(view.local);
  const { ledger } = view;
  if (look === null || ledger === null) return view;
  if (isListedExactly(view, look, ledger)) return view;
  const known =
    look.role === 'primary' ? onPrimary(before, view, look, ledger) : onStandby(before.local, view, look, ledger);
  if (known === null) return view;
  const names = new Set(known);
  const isSame = ledger.clusterSlots?.length === names.size && ledger.clusterSlots.every((name) => names.has(name));
  return isSame ? view : { ...view, ledger: { ...ledger, clusterSlots: [...names].sort() } };
}

/** The usual case, checked without building sets: the ledger lists the followed slots, and this server has just these. */
function isListedExactly(view: View, look: ServerLook, { clusterSlots }: Ledger): boolean {
  const followed = publishedNames(view);
  if (clusterSlots === undefined || followed?.length !== clusterSlots.length) return false;
  return hasExactly(look, clusterSlots) && areListed(followed, clusterSlots);
}

const hasExactly = onceForEachPair((look: ServerLook, listed: readonly string[]): boolean => {
  const here = slotsOn(look);
  return here.length === listed.length && here.every(({ name }) => asSet(listed).has(name));
});

const areListed = onceForEachPair((names: readonly string[], listed: readonly string[]): boolean =>
  names.every((name) => asSet(listed).has(name)),
);

/** The primary's slots of which standbys keep copies; undefined = not known. */
function publishedNames(view: View): readonly string[] | undefined {
  return namesOf(followedSlots(view), currentStatus(view.consul.keys));
}

const namesOf = onceForInputs((followed: readonly FollowedSlot[] | null, status: Status | null) =>
  followed?.map(({ name }) => name).concat(runningTableSyncs(status).map(([name]) => name)),
);

/** Every slot on a primary, except what a consumer had created here before the promotion. Such a slot joins once it is followed. */
function onPrimary(before: View, view: View, look: ServerLook, ledger: Ledger): readonly string[] {
  const { clusterSlots, slots } = before.ledger ?? ledger;
  const followed = new Set(publishedNames(view));
  const isOwn = ({ name, identity }: LogicalSlot): boolean => {
    const known = slots.get(name);
    if (clusterSlots === undefined || known === undefined || asSet(clusterSlots).has(name)) return false;
    return !isOtherIdentity(known.identity, identity);
  };
  return slotsOn(look)
    .filter((slot) => followed.has(slot.name) || !isOwn(slot))
    .map(({ name }) => name);
}

/**
 * A followed slot is listed before its copy exists. So a restarted agent still recognises a copy that its earlier run made. A
 * slot that exists here before one of its name is followed belongs to somebody else, unless the ledger knew nothing until now.
 */
function onStandby(
  local: LocalView,
  view: View,
  look: ServerLook,
  { clusterSlots, slots }: Ledger,
): readonly string[] | null {
  const followed = publishedNames(view);
  const here = new Set(slotsOn(look).map(({ name }) => name));
  // The server was the primary until now, so all its slots are the cluster's.
  if (local.look?.role === 'primary') return [...(followed ?? []), ...here];
  if (followed === undefined) return null;
  // Below 16 nobody can create a slot on a standby, so it comes from the cluster.
  if (majorOf(look.versionNum) < templatesSince) return [...followed, ...here];
  if (clusterSlots === undefined) return followed;
  // If the agent died right after it created a slot on the former primary, the ledger has the slot as `made`, or not at all. A
  // consumer's own slot is in the ledger before one of its name is followed.
  const wanted = followed.filter((name) => !here.has(name) || slots.get(name)?.made !== false);
  // A copy in creation may not be visible yet.
  const isTouched = (name: string): boolean =>
    [slotLane(name), 'server' as const].some((lane) => view.running.has(lane) || view.unconfirmed.has(lane));
  return [
    ...wanted,
    ...clusterSlots.filter((name) => here.has(name) || (!followedByName(view).has(name) && isTouched(name))),
  ];
}

const slotsOn = onceForEach((look: ServerLook): readonly LogicalSlot[] =>
  logicalSlots(look).filter((slot) => !slot.temporary && !isTemplateName(slot.name)),
);

/** Whether a consumer created the slot on this standby for itself, as far as is known. */
export function isConsumersOwn(ledger: Ledger | null, look: ServerLook, slot: LogicalSlot): boolean {
  if (
    look.role === 'primary' ||
    majorOf(look.versionNum) < templatesSince ||
    slot.synced ||
    isTemplateName(slot.name) ||
    slot.temporary
  )
    return false;
  return ledger?.clusterSlots !== undefined && !asSet(ledger.clusterSlots).has(slot.name);
}

export const consumersOwnSlots = onceForInputs((ledger: Ledger | null, look: ServerLook): readonly LogicalSlot[] =>
  logicalSlots(look).filter((slot) => isConsumersOwn(ledger, look, slot)),
);
