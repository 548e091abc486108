import type { Clock } from '../../../base/clock.ts';
import { describeError } from '../../../base/errors.ts';
import type { Ledger } from '../../../domain/local.ts';
import { type Lsn, minLsn } from '../../../domain/lsn.ts';
import type { ServerLook } from '../../../domain/server.ts';
import { invalidationOf, type LogicalSlot, type MappingState, type Slot } from '../../../domain/slot.ts';
import { UnreadableWal } from '../../../postgres/wal/wal-scan.ts';
import type { MappingChange } from './mapping-files.ts';
import type { Mappings } from './read-mappings.ts';

export interface MappingCheck {
  /** The look with `mappings` set on a standby's slots. Starts a check of those that are not proved yet. Never throws. */
  annotate(look: ServerLook): Promise<ServerLook>;
  close(): Promise<void>;
}

export interface MappingAccess {
  readonly clock: Clock;
  readonly readLedger: (look: ServerLook) => Promise<Ledger>;
  /** See `watchMappingFiles`. */
  readonly changeOfFiles: () => Promise<MappingChange | null>;
  /** Completes the files for the WAL that the server has replayed. */
  readonly rebuild: (starts: readonly Lsn[], look: ServerLook, signal: AbortSignal) => Promise<Mappings['lackingFor']>;
}

/** A slot that keeps PostgreSQL from deleting the mappings after its restart position. */
type Holder = LogicalSlot & { readonly restartLsn: Lsn };

/**
 * A proof still holds in two further states. `outdated`: the files have changed, as replay also changes them, so the check is repeated.
 * `doubted`: that check has failed once, as it does if the slot moves on and its WAL is removed meanwhile.
 */
type Proof = MappingState | { readonly kind: 'outdated' } | { readonly kind: 'doubted' };

interface Entry {
  readonly slot: Holder;
  state: Proof;
  /** Where the last check could not read the WAL. */
  unreadableAt?: Lsn | undefined;
}

/** A look waits this long for the check that it started, so that a new slot is usually ready at once. */
const awaitedMs = 250;
/** A failed check is repeated after this time, or after ten times its duration. */
const retryMs = 5_000;

/**
 * Proves for each slot on a standby that its rewrite mappings are complete, and rebuilds missing ones (FACTS 2). This covers
 * slots that came from PostgreSQL's synchronisation, another tool or an earlier release. A proof ends when one of its files is harmed.
 */
export function createMappingCheck({ clock, readLedger, changeOfFiles, rebuild }: MappingAccess): MappingCheck {
  const closing = new AbortController();
  let known = new Map<string, Entry>();
  let running: Promise<void> | null = null;
  let retryAtMs = -Infinity;

  const unproved = () => [...known.values()].filter(({ state }) => state !== complete);

  const check = async (look: ServerLook): Promise<void> => {
    const startedAtMs = clock.monotonicMs();
    const entries = unproved();
    const starts = new Map(look.slots.filter(isHolder).map(({ name, restartLsn }) => [name, restartLsn]));
    const startOf = (slot: Holder): Lsn => starts.get(slot.name) ?? slot.restartLsn;
    const lackingFor = await rebuild(
      entries.map(({ slot }) => startOf(slot)),
      look,
      closing.signal,
    ).catch((error: unknown) => (): Error => new Error(describeError(error)));
    for (const entry of entries.filter(({ state }) => state !== complete)) {
      const failure = lackingFor(startOf(entry.slot));
      entry.state = failure === null ? complete : afterFailure(entry.state, failure.message);
      entry.unreadableAt = failure instanceof UnreadableWal ? failure.lsn : undefined;
    }
    const nowMs = clock.monotonicMs();
    retryAtMs = nowMs + Math.max(retryMs, 10 * (nowMs - startedAtMs));
  };

  const briefly = (work: Promise<void>): Promise<void> =>
    new Promise((resolve) => {
      const timer = clock.scheduler.schedule(() => resolve(), awaitedMs);
      void work.then(() => {
        timer.unsubscribe();
        resolve();
      });
    });

  const entryOf = (slot: Holder) => {
    const entry = known.get(slot.name);
    return entry?.slot.identity === slot.identity && entry.slot.restartLsn <= slot.restartLsn ? entry : undefined;
  };

  return {
    annotate: async (look) => {
      const holders = look.slots.filter(isHolder);
      const isStandby = look.role === 'standby';
      const hasNew = isStandby && holders.some((slot) => entryOf(slot) === undefined);
      const ledger = hasNew ? await readLedger(look).catch(() => null) : null;
      const firstState = (slot: Holder): MappingState =>
        !isStandby || isProvedBy(ledger, slot) ? complete : { kind: 'checking' };
      known = new Map(holders.map((slot) => [slot.name, entryOf(slot) ?? { slot, state: firstState(slot) }]));
      if (!isStandby || holders.length === 0) return look;

      for (const slot of holders)
        if (hasPassedFailure(entryOf(slot), slot)) known.set(slot.name, { slot, state: { kind: 'checking' } });

      // A check that is running may already have passed the change.
      const change = running === null ? await changeOfFiles() : null;
      if (change !== null)
        for (const slot of holders) {
          const isHarmed = change.harmed !== null && slot.restartLsn <= change.harmed;
          if (isHarmed || entryOf(slot)?.state === complete)
            known.set(slot.name, { slot, state: { kind: isHarmed ? 'checking' : 'outdated' } });
        }

      // A proved slot also keeps the mappings of every slot that restarts later.
      const proved = holders.filter((slot) => entryOf(slot)?.state === complete).map(({ restartLsn }) => restartLsn);
      const keptFrom = proved.length === 0 ? null : proved.reduce(minLsn);
      for (const slot of holders) {
        const entry = entryOf(slot);
        if (entry !== undefined && keptFrom !== null && slot.restartLsn >= keptFrom) entry.state = complete;
      }
      const isDue = unproved().some(({ state }) => state.kind === 'checking' || clock.monotonicMs() >= retryAtMs);
      if (isDue && running === null && look.replayedLsn !== null) {
        running = check(look).finally(() => (running = null));
        await briefly(running);
      }
      const withState = (slot: Slot): Slot =>
        isHolder(slot) ? { ...slot, mappings: stateOf(entryOf(slot)?.state ?? { kind: 'checking' }) } : slot;
      return { ...look, slots: look.slots.map(withState) };
    },
    close: async () => {
      closing.abort();
      await running;
    },
  };
}

const complete: MappingState = { kind: 'complete' };

function afterFailure(proof: Proof, why: string): Proof {
  return proof.kind === 'outdated' ? { kind: 'doubted' } : { kind: 'failed', why };
}

/** Unreadable WAL says nothing about a slot that has passed it. A slot can overtake a long check, whose WAL a checkpoint then removes. */
function hasPassedFailure(entry: Entry | undefined, { restartLsn }: Holder): boolean {
  return entry?.state.kind === 'failed' && entry.unreadableAt !== undefined && restartLsn > entry.unreadableAt;
}

function stateOf(proof: Proof): MappingState {
  return proof.kind === 'outdated' || proof.kind === 'doubted' ? complete : proof;
}

/** An agent that cannot see `pg_wal` cannot check anything. */
function isHolder(slot: Slot): slot is Holder {
  return (
    slot.type === 'logical' &&
    !slot.temporary &&
    slot.restartLsn !== null &&
    slot.walOnDisk !== null &&
    invalidationOf(slot) === null
  );
}

function isProvedBy(ledger: Ledger | null, { name, identity, restartLsn }: Holder): boolean {
  const entry = ledger?.slots.get(name);
  if (entry?.mappingsFrom === undefined || restartLsn < entry.mappingsFrom) return false;
  // A slot that was just placed has no recorded identity yet.
  return entry.identity === null || entry.identity === identity;
}
