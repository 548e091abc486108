import type { Status, SlotHistoryEntry } from '../../src/domain/cluster.ts';
import type { Lsn } from '../../src/domain/lsn.ts';
import { isTemplateName } from '../../src/domain/template.ts';
import { flawOf } from './oracle.ts';
import type { PgServer } from './pg-server.ts';
import type { LogicalPgSlot } from './pg-slot.ts';
import type { SlotWorld } from './slot-world.ts';
import type { Consumer } from './workload.ts';

/** What the cluster has known of a logical slot's name, and how its last slot ended. */
interface Past {
  /** Where the consumer was when the slot was last seen. */
  position: Lsn;
  /** Somebody dropped it because it was not wanted any more. */
  removed: boolean;
  /** The last status told of it: of others nobody can know after a failover. */
  published: boolean;
  /** The last status that listed it had it as declared. */
  declared: boolean;
}

/** What a consumer can no longer get: a record in `slot_history` has to say so (S3). */
export interface Loss {
  readonly slot: string;
  /** The slot was not declared when it was dropped, so the record of that drop is enough. */
  readonly isUndeclared?: boolean;
  readonly from: Lsn;
  /** Where the slot went on; null = it did not. */
  readonly to: Lsn | null;
  readonly atMs: number;
  /** Why, where it is known. */
  readonly what?: string;
}

/** Keeps account of what the consumers of the primary's slots lose, whoever makes them lose it. */
export class SlotPast {
  readonly #world: SlotWorld;
  readonly #past = new Map<string, Past>();
  /** What people did on the present primary: once another one takes over, nobody can know of it who has not seen it. */
  #losses: Loss[] = [];
  /** What the last promotion left behind. */
  #left: Loss[] = [];

  constructor(world: SlotWorld) {
    this.#world = world;
  }

  /** Keeps up with what consumers have; called after every event of the world that matters. */
  observe(): void {
    for (const slot of this.#world.ha.primary.logicalSlots()) {
      if (slot.creating || isTemplateName(slot.name)) continue;
      const position = this.#world.workload.consumers.get(slot.name)?.position ?? slot.confirmed;
      const published = this.#past.get(slot.name)?.published ?? false;
      const declared = this.#past.get(slot.name)?.declared ?? false;
      this.#past.set(slot.name, { position, removed: false, published, declared });
    }
  }

  /** A leader has written this status. */
  published({ slots, extras }: Status): void {
    for (const [name, past] of this.#past) {
      past.published = slots.has(name) || extras?.lost.has(name) === true;
      if (slots.has(name)) past.declared = extras?.declared?.includes(name) === true;
    }
  }

  /** An agent drops the slot on the primary. One that PostgreSQL invalidated was lost before. */
  removed(slot: LogicalPgSlot): void {
    const past = this.#past.get(slot.name);
    if (past !== undefined && slot.invalidation === null) past.removed = true;
  }

  /**
   * A new slot begins on the primary. `consumer`: whoever read from the one that had its name before. Answers with what
   * had to be on record before.
   */
  began(slot: LogicalPgSlot, consumer: Consumer | undefined): Loss | null {
    this.#left = this.#left.flatMap((loss) => endedBy(slot, loss));
    const past = this.#past.get(slot.name);
    if (past?.published !== true || past.removed || !this.#world.isFollowed(slot)) return null;
    const from = consumer?.position ?? past.position;
    if (slot.confirmed <= from) return null;
    const loss = { slot: slot.name, from, to: slot.confirmed, atMs: this.#world.time.nowMs() };
    if (slot.madeBy === 'agent') return loss;
    if (!this.#isTold(slot.name)) return null;
    this.#losses.push({ ...loss, isUndeclared: !past.declared });
    return null;
  }

  /** `server` is about to take the place of `old`: what its copies of the slots would cost their consumers. */
  promoting(server: PgServer, old: PgServer | null): void {
    this.#losses = [];
    this.#left = (old?.logicalSlots() ?? []).flatMap((slot) => {
      const past = this.#past.get(slot.name);
      if (past?.published !== true || past.removed || !this.#world.isFollowed(slot)) return [];
      const from = this.#world.workload.consumers.get(slot.name)?.position ?? past.position;
      const flaw = flawOf(server, slot.name, slot, from);
      if (flaw === null || flaw.kind === 'outside') return [];
      const to = flaw.kind === 'position' ? (server.logical(slot.name)?.confirmed ?? null) : null;
      return [{ slot: slot.name, from, to, atMs: this.#world.time.nowMs(), what: flaw.what }];
    });
  }

  /** The losses that `slot_history` must record. */
  losses(): readonly Loss[] {
    const { config, ha } = this.#world;
    // A slot that nobody declared and somebody dropped on purpose is just gone.
    const losses = this.#losses.filter(({ slot }) => ha.primary.slots.has(slot) || config.logical.has(slot));
    return [...losses, ...this.#left, ...this.#invalidated()];
  }

  /** Whether an agent can tell the slot from the one before: it runs, or its ledger would know the slot (N1). */
  #isTold(name: string): boolean {
    const { primary } = this.#world.ha;
    const { ledger } = primary.files;
    const isRunning = this.#world.member(primary.name).agent?.life.alive === true;
    const isNoted =
      ledger?.slots.has(name) === true ? ledger.slots.get(name)?.identity != null : ledger?.clusterSlots !== undefined;
    return isRunning || isNoted;
  }

  #invalidated(): readonly Loss[] {
    return this.#world.ha.primary.logicalSlots().flatMap((slot) => {
      const past = this.#past.get(slot.name);
      if (slot.invalidation === null || past?.published !== true || !this.#world.isFollowed(slot)) return [];
      return [{ slot: slot.name, from: past.position, to: null, atMs: this.#world.time.nowMs() }];
    });
  }
}

/** A slot that a promotion left behind was made anew: its consumer goes on there. */
function endedBy({ name, confirmed }: LogicalPgSlot, loss: Loss): readonly Loss[] {
  if (loss.slot !== name || loss.to !== null) return [loss];
  return confirmed > loss.from ? [{ ...loss, to: confirmed }] : [];
}

/** Whether gaps on record tell all of it, one after the other. A failover may begin one where another has not ended. */
export function isRecorded({ slot, from, to, isUndeclared }: Loss, history: readonly SlotHistoryEntry[]): boolean {
  const drops = isUndeclared === true ? history.flatMap((entry) => entry.drops ?? []) : [];
  if (drops.some((drop) => drop.slot === slot && drop.from !== null && drop.from <= from)) return true;
  const gaps = history.flatMap((entry) => entry.gaps).filter((gap) => gap.slot === slot);
  // What is published lags behind the consumer, and a new slot is first seen a little after it has begun.
  for (let told = from; ;) {
    const next = gaps.find((gap) => gap.from <= told && (gap.to === null || gap.to > told));
    if (next === undefined) return false;
    if (next.to === null) return true;
    told = next.to;
    if (to !== null && told >= to) return true;
  }
}
