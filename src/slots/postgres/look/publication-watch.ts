import type { Clock } from '../../../base/clock.ts';
import { equal } from '../../../base/equal.ts';
import { describeError } from '../../../base/errors.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import { type PublicationCheck, skipsMissingPublicationsSince } from '../../../domain/publications.ts';
import type { ServerLook } from '../../../domain/server.ts';
import { type DeclaredSlot, invalidationOf, type LogicalSlot, tableSyncSlotPattern } from '../../../domain/slot.ts';
import { isTemplateName } from '../../../domain/template.ts';
import { majorOf } from '../../../domain/version.ts';
import { xidPrecedes } from '../../../domain/xid.ts';
import type { Publication, PublicationList } from '../../../postgres/sql/publications.ts';
import { type Absences, absencesAfter, noAbsences } from './publication-absence.ts';

export interface PublicationAccess {
  readonly clock: Clock;
  readonly list: (database: string, signal: AbortSignal) => Promise<PublicationList>;
  /** Whether decoding from the slot fails because the publication did not exist yet. Throws if that cannot be determined. */
  readonly isTooNew: (slot: LogicalSlot, publication: string, signal: AbortSignal) => Promise<boolean>;
}

export interface PublicationWatch {
  /** The look with the results so far. Starts the checks that are due, and does not wait for them. */
  annotate(look: ServerLook, declared: ReadonlyMap<string, DeclaredSlot>): ServerLook;
  close(): Promise<void>;
}

/** One slot, existing or declared. Another database, declaration or slot of that name makes a new entry. */
interface Entry {
  readonly database: string;
  readonly declared: readonly string[];
  readonly sinceMs: number;
  /** Null = it does not exist yet. */
  slot: LogicalSlot | null;
  movedAtMs: number;
  dueAtMs: number;
  /** The end of the WAL and the slot's position at the last check. Nothing can have changed while both stay. */
  checkedAt: readonly (Lsn | null)[] | null;
  /** What the last decoding was about, so that it is not repeated. */
  decoded: { readonly position: Lsn | null; readonly suspects: readonly Publication[] } | null;
  check: PublicationCheck | null;
  /** The errors of the last checks, if they failed in a row. One failure is not reported. */
  failures: readonly string[];
  /** Survives a change of the declaration. */
  absences: Absences;
}

const reviewEveryMs = 1_000;
/** A consumer that fails is disconnected most of the time, and its slot stays where it is. */
const stuckAfterMs = 5_000;
/** The pause between two checks grows with the age of the entry, because most mistakes are made when a slot is new. */
const pauses = { awaited: { leastMs: 0, mostMs: 3_000 }, existing: { leastMs: 5_000, mostMs: 60_000 } };
/** Where pgoutput skips missing publications, nothing else shows the loss. So the pause grows only with the number of databases. */
const pausePerDatabaseMs = 500;

/**
 * Checks on a primary that the publications of slots exist, and are not newer than the slots. Publications belong to a database,
 * so each check needs a connection of its own. Before PostgreSQL 18, only slots with declared publications and unused `pgoutput`
 * slots cause one.
 */
export function watchPublications({ clock, list, isTooNew }: PublicationAccess): PublicationWatch {
  const closing = new AbortController();
  let entries = new Map<string, Entry>();
  let checks: ReadonlyMap<string, PublicationCheck> = new Map();
  let reviewedAtMs = -Infinity;
  /** Separate, so that a long decoding does not delay the creation of a slot. */
  const running = new Map<keyof typeof pauses, Promise<void>>();

  const collect = (): void => {
    const found = new Map<string, PublicationCheck>();
    entries.forEach(({ database, check, failures }, name) => {
      const unreadable = failures[1];
      if (unreadable !== undefined)
        found.set(name, { database, declared: [], missing: [], tooNew: [], ...check, unreadable });
      else if (check !== null && isOfInterest(check)) found.set(name, check);
    });
    checks = found;
  };

  const mayBeStuck = ({ slot, movedAtMs, check }: Entry, look: ServerLook): boolean => {
    if (slot === null || !canBeTrapped(slot, look)) return false;
    return (check?.tooNew.length ?? 0) > 0 || (!slot.active && clock.monotonicMs() - movedAtMs >= stuckAfterMs);
  };

  const tooNewFor = async (entry: Entry, slot: LogicalSlot, existing: readonly Publication[], look: ServerLook) => {
    const { suspects, isAnyEnough } = suspectsOf(slot, entry.declared, existing);
    const decoded = { position: slot.confirmedFlushLsn, suspects };
    if (equal(decoded, entry.decoded)) return entry.check?.tooNew ?? [];
    // The copy must not take the last free slot.
    if (suspects.length > 0 && look.slots.length + 2 > look.settings.maxReplicationSlots) return [];
    let tooNew: readonly string[] = [];
    for (const { name } of suspects) {
      if (await isTooNew(slot, name, closing.signal)) tooNew = [...tooNew, name];
      else if (isAnyEnough) {
        tooNew = [];
        break;
      }
    }
    entry.decoded = decoded;
    return tooNew;
  };

  const check = async (entry: Entry, listed: PublicationList, look: ServerLook): Promise<void> => {
    const { database, declared, slot } = entry;
    const { existing } = listed;
    const missing = declared.filter((name) => !existing.some((publication) => publication.name === name));
    const isDecoded = slot !== null && mayBeStuck(entry, look);
    const tooNew = isDecoded ? await tooNewFor(entry, slot, existing, look).catch(() => null) : [];
    if (tooNew === null) entry.decoded = null;
    const mayNeedDecoding =
      slot !== null && canBeTrapped(slot, look) && suspectsOf(slot, declared, existing).suspects.length > 0;
    entry.checkedAt = tooNew === null || (mayNeedDecoding && !isDecoded) ? null : stateOf(entry, look);
    entry.check = { database, declared, missing, tooNew: tooNew ?? [], ...skippedOf(entry) };
  };

  const checkAll = async (kind: keyof typeof pauses, due: readonly Entry[], look: ServerLook): Promise<void> => {
    const { leastMs, mostMs } = pauses[kind];
    const databases = new Set([...entries.values()].map(({ database }) => database)).size;
    const steadyMs = Math.min(mostMs, Math.max(leastMs, databases * pausePerDatabaseMs));
    // Later polls update the entries while the checks run.
    const slots = new Map(due.map((entry) => [entry, entry.slot]));
    for (const [database, group] of Map.groupBy(due, (entry) => entry.database)) {
      // If the database cannot be read, the earlier results stay.
      const answer = await list(database, closing.signal).catch(describeError);
      const [listed, failure] = typeof answer === 'string' ? [null, answer] : [answer, null];
      for (const entry of group) {
        const startedAtMs = clock.monotonicMs();
        const slot = slots.get(entry) ?? null;
        const isSkipping = slot !== null && canSkip(slot, look);
        const isNeeded = isSkipping || entry.declared.length > 0;
        entry.failures = failure !== null && isNeeded ? [...entry.failures.slice(-1), failure] : [];
        if (listed !== null && isSkipping && look.currentLsn !== null)
          entry.absences = absencesAfter(entry.absences, slot, entry.declared, look.currentLsn, listed);
        if (listed !== null) await check(entry, listed, look);
        const nowMs = clock.monotonicMs();
        // With a common beat, the slots of a database share a connection.
        const pauseMs = isSkipping
          ? steadyMs - (nowMs % steadyMs)
          : Math.min(mostMs, Math.max(leastMs, (nowMs - entry.sinceMs) / 10));
        // Decoding takes at most a tenth of the time.
        entry.dueAtMs = nowMs + Math.max(pauseMs, 10 * (nowMs - startedAtMs));
      }
      collect();
    }
  };

  const review = (look: ServerLook, declared: ReadonlyMap<string, DeclaredSlot>, nowMs: number): void => {
    entries = entriesAfter(entries, look, declared, nowMs);
    collect();
    const due = [...entries.values()].filter(
      (entry) =>
        nowMs >= entry.dueAtMs &&
        (entry.declared.length > 0 || mayBeStuck(entry, look) || (entry.slot !== null && canSkip(entry.slot, look))) &&
        !equal(entry.checkedAt, stateOf(entry, look)),
    );
    for (const [kind, group] of Map.groupBy(due, ({ slot }) => (slot === null ? 'awaited' : 'existing'))) {
      if (running.has(kind)) continue;
      running.set(
        kind,
        checkAll(kind, group, look).finally(() => running.delete(kind)),
      );
    }
  };

  return {
    annotate: (look, declared) => {
      if (look.role !== 'primary') {
        if (entries.size > 0) [entries, checks] = [new Map<string, Entry>(), new Map<string, PublicationCheck>()];
        return look;
      }
      const nowMs = clock.monotonicMs();
      if (nowMs - reviewedAtMs >= reviewEveryMs) {
        reviewedAtMs = nowMs;
        review(look, declared, nowMs);
      }
      return checks.size === 0 ? look : { ...look, publications: checks };
    },
    close: async () => {
      closing.abort();
      await Promise.all(running.values());
    },
  };
}

function stateOf({ slot }: Entry, look: ServerLook): readonly (Lsn | null)[] {
  return [look.currentLsn, slot?.confirmedFlushLsn ?? null];
}

function isOfInterest({ declared, tooNew, skipping, gaps }: PublicationCheck): boolean {
  return declared.length + tooNew.length > 0 || skipping !== undefined || gaps !== undefined;
}

function skippedOf({ slot, absences: { open, gaps } }: Entry): Pick<PublicationCheck, 'skipping' | 'dropped' | 'gaps'> {
  const isLosing = open !== null && (open.dropped.length > 0 || open.isPassed || slot?.active === true);
  return {
    ...(open === null ? {} : { skipping: isLosing ? 'losing' : 'unused', dropped: open.dropped }),
    ...(gaps.length === 0 ? {} : { gaps }),
  };
}

function canBeTrapped(slot: LogicalSlot, look: ServerLook): boolean {
  return readsPublications(slot) && majorOf(look.versionNum) < skipsMissingPublicationsSince;
}

function canSkip(slot: LogicalSlot, look: ServerLook): boolean {
  return readsPublications(slot) && majorOf(look.versionNum) >= skipsMissingPublicationsSince;
}

function readsPublications(slot: LogicalSlot): boolean {
  if (slot.plugin !== 'pgoutput') return false;
  if (slot.temporary || tableSyncSlotPattern.test(slot.name) || isTemplateName(slot.name)) return false;
  return slot.confirmedFlushLsn !== null && invalidationOf(slot) === null;
}

function entriesAfter(
  before: ReadonlyMap<string, Entry>,
  look: ServerLook,
  declarations: ReadonlyMap<string, DeclaredSlot>,
  nowMs: number,
): Map<string, Entry> {
  const entries = new Map<string, Entry>();
  const keep = (name: string, database: string, declared: readonly string[], slot: LogicalSlot | null): void => {
    const known = before.get(name);
    const isSameSlot = (known?.slot === null) === (slot === null) && known?.slot?.identity === slot?.identity;
    if (known?.database === database && isSameSlot && equal(known.declared, declared)) {
      if (known.slot?.confirmedFlushLsn !== slot?.confirmedFlushLsn) known.movedAtMs = nowMs;
      known.slot = slot;
      entries.set(name, known);
      return;
    }
    const times = { sinceMs: nowMs, movedAtMs: nowMs, dueAtMs: nowMs };
    const absences = known?.database === database && isSameSlot ? known.absences : noAbsences;
    const unchecked = { checkedAt: null, decoded: null, check: null, failures: [] };
    entries.set(name, { database, declared, slot, ...times, ...unchecked, absences });
  };
  for (const slot of look.slots) {
    if (slot.type !== 'logical') continue;
    const declaration = declarations.get(slot.name);
    const isDeclared = declaration?.type === 'logical' && declaration.database === slot.database;
    const declared = (isDeclared ? declaration.publications : undefined) ?? [];
    if (declared.length > 0 || readsPublications(slot)) keep(slot.name, slot.database, declared, slot);
  }
  for (const [name, declaration] of declarations) {
    if (declaration.type !== 'logical' || declaration.publications === undefined || entries.has(name)) continue;
    if (look.databases.includes(declaration.database)) keep(name, declaration.database, declaration.publications, null);
  }
  return entries;
}

/**
 * The publications that may be newer than the slot; only decoding tells them from altered ones. Without a declaration, the slot is
 * taken to need the publication of its own name, or else any one of its database.
 */
function suspectsOf(
  slot: LogicalSlot,
  declared: readonly string[],
  existing: readonly Publication[],
): { readonly suspects: readonly Publication[]; readonly isAnyEnough: boolean } {
  const isOlder = ({ xmin }: Publication): boolean => slot.catalogXmin === null || xidPrecedes(xmin, slot.catalogXmin);
  const needed = existing.filter(({ name }) => (declared.length > 0 ? declared.includes(name) : name === slot.name));
  if (declared.length > 0 || needed.length > 0)
    return { suspects: needed.filter((publication) => !isOlder(publication)), isAnyEnough: false };
  return { suspects: existing.some(isOlder) ? [] : existing, isAnyEnough: true };
}
