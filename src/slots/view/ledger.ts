import { equal } from '../../base/equal.ts';
import { onceForEachPair } from '../../base/once.ts';
import { currentStatus } from '../../cluster/members.ts';
import { slotsWithKeys } from '../../cluster/slot-keys.ts';
import type { Outcome } from '../../domain/action.ts';
import type { LogicalSlotReport, StatusExtras } from '../../domain/cluster.ts';
import { type Ledger, type LedgerSlot, remainsOf, withClusterSlots } from '../../domain/local.ts';
import { hasReached, type Lsn } from '../../domain/lsn.ts';
import type { AlterableSetting, ServerLook, SettingChange } from '../../domain/server.ts';
import type { LogicalSlot } from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import type { View } from '../../turn/view.ts';
import { isOtherIdentity } from './first-positions.ts';
import { incarnationStart } from './incarnation.ts';

const unknownSlot: LedgerSlot = {
  made: false,
  decodable: false,
  firstRestartLsn: null,
  incarnation: null,
  identity: null,
};

/** What is known about slots besides the look. */
export interface KnownOfSlots {
  /** An action changed the slot after the look began, so the look says nothing about it. */
  readonly isTouched: (name: string) => boolean;
  /**
   * The slot is gone or was re-created, and `status` does not show that yet. Only the ledger remembers the old slot, also for the
   * agent's next run (S3).
   */
  readonly isUntold: (name: string) => boolean;
  /** The leader's reports on the primary's slots; null = not known. */
  readonly reports: ReadonlyMap<string, LogicalSlotReport> | null;
  /** The first positions of slots that were created on this primary. */
  readonly firstPositions: ReadonlyMap<string, Lsn>;
}

/**
 * The ledger after a look, which may prove that decoding from a slot loses nothing (FACTS 2). On a primary every slot was created
 * or used there. On a standby the proof is a serialized snapshot on disk, a start where no transaction ran, or a restart position
 * that has moved here. A proof stays valid while the snapshot does, since PostgreSQL's own decoding continues from there. A copy
 * counts as `made` when the slot on the primary does.
 */
export function ledgerAfterLook(
  ledger: Ledger | null,
  look: ServerLook,
  { isTouched, isUntold, reports, firstPositions }: KnownOfSlots,
): Ledger | null {
  if (ledger === null) return null;
  const slots = new Map<string, LedgerSlot>();
  const isMade = (name: string, before: LedgerSlot): boolean => {
    // Only slotkeeper uses such names. On a primary, such a slot may exist without a known creation, after a promotion or the
    // agent's death in between.
    if (isTemplateName(name)) return true;
    return look.role === 'primary' ? before.made : (reports?.get(name)?.made ?? before.made);
  };
  for (const slot of look.slots) {
    // A temporary slot ends with its session and need not be remembered.
    if (look.role === 'primary' && slot.temporary) continue;
    const known = ledger.slots.get(slot.name) ?? unknownSlot;
    if (slot.type === 'physical') {
      if (known.made) slots.set(slot.name, known);
      continue;
    }
    const isOther = isOtherIdentity(known.identity, slot.identity);
    // Knowledge about the earlier slot of this name does not apply to this one.
    const before = isOther ? unknownSlot : known;
    if (isTouched(slot.name)) slots.set(slot.name, known);
    // Somebody else created it: slots that slotkeeper creates are in the ledger at once.
    else if (isOther && look.role === 'primary' && isUntold(slot.name)) slots.set(slot.name, { ...known, made: false });
    else {
      // On a primary the reports describe this very slot, also after the server has come back as a standby. An exception is a
      // slot that was created here and is not published yet.
      const report = reports?.get(slot.name);
      const told = look.role === 'primary' || hasJoined(before, slot, report) ? report?.incarnation : undefined;
      const incarnation = firstPositions.get(slot.name) ?? told ?? before.incarnation;
      const proven = provenBy(look, slot, before);
      const made = isMade(slot.name, before);
      const isSame = proven.made === made && proven.incarnation === incarnation;
      slots.set(slot.name, isSame ? proven : { ...proven, made, incarnation });
    }
  }
  for (const [name, before] of ledger.slots) {
    if (slots.has(name)) continue;
    if (isTouched(name)) slots.set(name, before);
    else if (isUntold(name)) slots.set(name, look.role === 'primary' ? before : remainsOf(before));
  }
  const withSlots = sameSlots(ledger.slots, slots) ? ledger : { ...ledger, slots };
  const { loadedHba } = look;
  return loadedHba === undefined || equal(loadedHba, ledger.loadedHba) ? withSlots : { ...withSlots, loadedHba };
}

/**
 * Whether a slot on a standby has been advanced into a later incarnation than the ledger has for it. The proof is kept, because
 * `incarnationStart` rises with the primary's slot. A `status` that is older than the slot changes nothing.
 */
function hasJoined(before: LedgerSlot, { restartLsn }: LogicalSlot, report: LogicalSlotReport | undefined): boolean {
  if (report === undefined || restartLsn === null) return false;
  const isLater = !hasReached(before.incarnation, report.incarnation);
  return isLater && restartLsn >= incarnationStart(report);
}

function provenBy(look: ServerLook, slot: LogicalSlot, before: LedgerSlot): LedgerSlot {
  const first = before.firstRestartLsn ?? slot.restartLsn;
  const moved = first !== null && slot.restartLsn !== null && slot.restartLsn > first;
  const starts = slot.snapshotOnDisk === true || slot.startsWithoutSnapshot === true;
  const decodable = before.decodable || look.role === 'primary' || starts || moved;
  const mappingsFrom = before.mappingsFrom ?? (slot.mappings?.kind === 'complete' ? slot.restartLsn : null);
  const identity = slot.identity ?? before.identity;
  const isKnown = decodable === before.decodable && first === before.firstRestartLsn && identity === before.identity;
  const isFirstSnapshot = look.role === 'standby' && slot.snapshotOnDisk === true && before.usesSnapshot !== true;
  const isNewPrimary = look.role === 'primary' && before.primaryTimeline !== look.timeline;
  if (isKnown && !isFirstSnapshot && !isNewPrimary && mappingsFrom === (before.mappingsFrom ?? null)) return before;
  return {
    ...before,
    decodable,
    firstRestartLsn: first,
    identity,
    ...(isFirstSnapshot ? { usesSnapshot: true as const } : {}),
    ...(isNewPrimary ? { primaryTimeline: look.timeline } : {}),
    ...(mappingsFrom === null ? {} : { mappingsFrom }),
  };
}

/** Takes over the slots that `slotkeeper rejoin` has installed. Such an entry has no identity, because no agent has seen its slot. */
export function withInstalledSlots(view: View, file: Ledger): View {
  const { ledger, savedLedger, memory } = view;
  if (ledger === null) return view;
  const installed = [...file.slots].filter(
    ([name, slot]) => slot.identity === null && slot.decodable && !equal(slot, savedLedger?.slots.get(name)),
  );
  const memories = new Map(memory.slots);
  for (const [name] of installed) memories.delete(name);
  const clusterSlots = [...new Set([...(ledger.clusterSlots ?? []), ...installed.map(([name]) => name)])].sort();
  const merged = { ...ledger, slots: new Map([...ledger.slots, ...installed]), clusterSlots };
  return {
    ...view,
    ledger: installed.length === 0 ? ledger : merged,
    savedLedger: file,
    memory: { ...memory, slots: memories },
  };
}

/** Keeps `Ledger.keyedSlots` equal to what Consul has. */
export function withKeyedSlots(view: View): View {
  const { keys } = view.consul;
  if (view.ledger === null || keys === null) return view;
  const { keyedSlots: before = [], ...rest } = view.ledger;
  const keyedSlots = slotsWithKeys(keys.slotKeys);
  if (equal(before, keyedSlots)) return view;
  return { ...view, ledger: keyedSlots.length === 0 ? rest : { ...rest, keyedSlots } };
}

/** Keeps `Ledger.missingSlots` equal to what `status` says. Without a `status`, that list is the only record of these slots. */
export function withMissingSlots(view: View): View {
  const extras = view.memory.lastStatus?.extras ?? null;
  if (view.ledger === null || extras === null) return view;
  const { missingSlots: before = noSlots, ...rest } = view.ledger;
  const missingSlots = missingFrom(rest.slots, extras);
  if (equal(before, missingSlots)) return view;
  return { ...view, ledger: missingSlots.size === 0 ? rest : { ...rest, missingSlots } };
}

const noSlots: ReadonlyMap<string, Lsn> = new Map();

const missingFrom = onceForEachPair(
  (here: Ledger['slots'], { logical, lost }: StatusExtras): ReadonlyMap<string, Lsn> => {
    const missing = new Map<string, Lsn>();
    for (const [name, { incarnation }] of logical) if (!here.has(name)) missing.set(name, incarnation);
    for (const [name, { from }] of lost) missing.set(name, from);
    return missing;
  },
);

/** The ledger after a successful action. */
export function ledgerAfterOutcome(view: View, outcome: Extract<Outcome, { kind: 'done' }>): Ledger | null {
  const { ledger } = view;
  if (ledger === null) return null;
  const { action, result } = outcome.done;
  switch (action.kind) {
    case 'create_logical_slot':
    case 'create_physical_slot': {
      // The slot did not exist when this was planned. The newest look may show it already, because its creation takes as long as
      // the oldest transaction.
      if (action.kind === 'create_logical_slot' && result === null) return ledger;
      return withSlot(ledger, action.slot, {
        ...unknownSlot,
        made: !('isUndeclared' in action),
        decodable: action.kind === 'create_logical_slot',
      });
    }
    case 'bring_slots':
    case 'copy_slots': {
      const reports = currentStatus(view.consul.keys)?.extras?.logical;
      const copied = result !== null && typeof result === 'object' && 'copied' in result ? result.copied : [];
      const planned = new Map(action.request.slots.map(({ name, incarnation }) => [name, incarnation]));
      return copied.reduce(
        (next, slot) => {
          return withSlot(next, slot.name, {
            made: reports?.get(slot.name)?.made ?? false,
            // Its snapshot was copied too, or the primary has none there, and decoding starts as it would on the primary.
            decodable: true,
            ...(slot.mayLackMappings === true ? {} : { mappingsFrom: slot.restartLsn }),
            firstRestartLsn: slot.restartLsn,
            incarnation: planned.get(slot.name) ?? null,
            identity: null,
          });
        },
        action.kind === 'bring_slots' ? withClusterSlots(ledger, action.request) : ledger,
      );
    }
    case 'drop_slot': {
      if (result !== true) return ledger;
      const slots = new Map(ledger.slots);
      slots.delete(action.slot);
      return { ...ledger, slots };
    }
    case 'set_feedback':
      return { ...ledger, feedbackSet: action.mode !== 'reset' };
    case 'alter_settings':
      return { ...ledger, settingsSet: settingsAfter(ledger.settingsSet, action.changes) };
    default:
      return ledger;
  }
}

export function ledgerAfterTemplateCopies(
  { ledger, consul }: View,
  copies: readonly { readonly slot: string }[],
): Ledger | null {
  if (ledger === null) return null;
  const slots = new Map(ledger.slots);
  for (const { slot } of copies) {
    const report = currentStatus(consul.keys)?.extras?.logical.get(slot);
    slots.set(slot, {
      ...unknownSlot,
      made: report?.made ?? false,
      // The template was created on this server, so decoding from its start loses nothing. The copy has the same start.
      decodable: true,
      incarnation: report?.incarnation ?? null,
    });
  }
  return { ...ledger, slots };
}

/**
 * The settings that slotkeeper may reset: those that it has set and not reset yet. Sorted, so that equal ledgers compare as
 * equal.
 */
function settingsAfter(
  before: readonly AlterableSetting[],
  changes: readonly SettingChange[],
): readonly AlterableSetting[] {
  const settings = new Set(before);
  for (const { name, value } of changes) {
    if (value === null) settings.delete(name);
    else settings.add(name);
  }
  return [...settings].sort();
}

function withSlot(ledger: Ledger, name: string, slot: LedgerSlot): Ledger {
  return { ...ledger, slots: new Map(ledger.slots).set(name, slot) };
}

function sameSlots(a: ReadonlyMap<string, LedgerSlot>, b: ReadonlyMap<string, LedgerSlot>): boolean {
  if (a.size !== b.size) return false;
  for (const [name, slot] of a) {
    const other = b.get(name);
    if (
      other?.made !== slot.made ||
      other.decodable !== slot.decodable ||
      other.usesSnapshot !== slot.usesSnapshot ||
      other.mappingsFrom !== slot.mappingsFrom ||
      other.consumedTo !== slot.consumedTo ||
      other.primaryTimeline !== slot.primaryTimeline ||
      other.firstRestartLsn !== slot.firstRestartLsn ||
      other.incarnation !== slot.incarnation ||
      other.identity !== slot.identity
    ) {
      return false;
    }
  }
  return true;
}
