import type { AgentPorts } from '../../src/agent/agent-ports.ts';
import type { Ledger } from '../../src/domain/local.ts';
import { formatLsn, type Lsn } from '../../src/domain/lsn.ts';
import type { ServerLook } from '../../src/domain/server.ts';
import type { Slot } from '../../src/domain/slot.ts';
import { isTemplateName } from '../../src/domain/template.ts';
import {
  isInvalid,
  isNews,
  isTooSoon,
  isWorthSaving,
  type NotedRow,
  seenNow,
  type Written,
} from '../../src/slots/postgres/backup/note-pace.ts';
import type { UnrestorableSlot } from '../../src/slots/postgres/backup/slot-backup.ts';
import type { PgServer } from './pg-server.ts';
import type { LogicalPgSlot } from './pg-slot.ts';
import type { Branch } from './wal.ts';
import type { Member, Sabotage, World } from './world.ts';

/** What an agent wrote down of a slot: its state file and, where there was one, the snapshot of its start. */
export interface NotedSlot {
  readonly name: string;
  readonly state: { readonly restartLsn: Lsn; readonly confirmedFlushLsn: Lsn };
  readonly slot: LogicalPgSlot;
  readonly hasSnapshot: boolean;
}

export interface SlotNote {
  readonly atMs: number;
  readonly branch: Branch;
  readonly lsn: Lsn;
  readonly slots: readonly NotedSlot[];
  readonly lost: readonly UnrestorableSlot[];
}

/** A moment of the original to which a backup can be restored. */
export interface Moment {
  readonly atMs: number;
  readonly branch: Branch;
  readonly lsn: Lsn;
  /** What a backup that is taken then brings along. */
  readonly ledger: Ledger | null;
  /** Where the consumer of each slot was, and since when there was that slot. */
  readonly consumers: ReadonlyMap<string, { readonly position: Lsn; readonly sinceMs: number }>;
  /** Whether an agent sees the primary. */
  readonly isWatched: boolean;
}

const everyMs = 500;
const segmentBytes = 16n * 1024n * 1024n;
/** About what a slot takes in the WAL. */
const noteBytes = 700;

/** What a cluster leaves to whoever restores a backup of it: the slots as its agents wrote them down, and its moments. */
export class SlotNotes {
  readonly notes: SlotNote[] = [];
  readonly moments: Moment[] = [];
  #last: Written | null = null;
  #of: PgServer | null = null;
  readonly #broken: (slot: NotedSlot) => NotedSlot;

  constructor(broken: (slot: NotedSlot) => NotedSlot = (slot) => slot) {
    this.#broken = broken;
  }

  /** Has each agent write slots down beside its looks, as the real port does. */
  takenBy(sabotage: Sabotage): Sabotage {
    const ports = (given: AgentPorts, member: Member, world: World): AgentPorts => {
      const real = sabotage.ports?.(given, member, world) ?? given;
      const look = async (signal: AbortSignal): Promise<ServerLook> => {
        const seen = await real.server.look(signal);
        this.#saw(seen, member.server, world);
        return seen;
      };
      return { ...real, server: { ...real.server, look } };
    };
    return { ...sabotage, ports };
  }

  /** Remembers moments for as long as the world goes on. */
  follow(world: World): void {
    const { primary } = world.ha;
    if (primary.state === 'up' && primary.role === 'primary') this.moments.push(momentOf(world, primary));
    world.time.in(everyMs, () => this.follow(world), false);
  }

  #saw(look: ServerLook, server: PgServer, world: World): void {
    if (server !== world.ha.primary || look.role !== 'primary') return;
    const rows = look.slots.map(rowOf).filter(isWorthSaving);
    const { end: lsn } = server.branch;
    const next = seenNow(rows, lsn, world.time.nowMs());
    const last = this.#of === server ? this.#last : null;
    if (last !== null && (!isNews(last, next, segmentBytes) || isTooSoon(last, next))) return;
    this.#of = server;
    this.#last = { ...next, bytes: noteBytes * rows.length };
    const known = rows.flatMap((row) => server.logical(row.name) ?? []);
    const isLost = ({ name }: LogicalPgSlot): boolean => rows.some((row) => row.name === name && isInvalid(row));
    this.notes.push({
      atMs: world.time.nowMs(),
      branch: server.branch,
      lsn,
      slots: known.filter((slot) => !isLost(slot)).map((slot) => this.#broken(noted(server, slot))),
      lost: known.filter(isLost).map(({ name, confirmed }) => ({ name, position: confirmed, why: 'it was invalid' })),
    });
  }
}

function momentOf(world: World, primary: PgServer): Moment {
  const { agent, serverLink } = world.member(primary.name);
  const there = primary.logicalSlots().filter(({ creating, name }) => !creating && !isTemplateName(name));
  const consumers = there.flatMap(({ name }) => world.workload.consumers.get(name) ?? []);
  return {
    atMs: world.time.nowMs(),
    branch: primary.branch,
    lsn: primary.branch.end,
    ledger: primary.files.ledger,
    consumers: new Map(consumers.map(({ slot, position, sinceMs }) => [slot, { position, sinceMs }])),
    isWatched: agent?.life.alive === true && serverLink.mode === 'ok' && serverLink.maxTripMs === 0,
  };
}

/** The position is that of the look, all else what was saved last. */
function noted(server: PgServer, slot: LogicalPgSlot): NotedSlot {
  const { saved, confirmed } = slot;
  return {
    name: slot.name,
    state: { restartLsn: saved.restart, confirmedFlushLsn: confirmed },
    slot: { ...slot, ...saved, confirmed, saved: { ...saved, confirmed } },
    hasSnapshot: server.snapshots.has(saved.restart),
  };
}

function rowOf(slot: Slot): NotedRow {
  const text = (lsn: Lsn | null): string | null => (lsn === null ? null : formatLsn(lsn));
  const isLogical = slot.type === 'logical';
  return {
    name: slot.name,
    type: slot.type,
    temporary: slot.temporary,
    catalogXmin: slot.catalogXmin === null ? null : String(slot.catalogXmin),
    restartLsn: text(slot.restartLsn),
    confirmedFlushLsn: isLogical ? text(slot.confirmedFlushLsn) : null,
    walStatus: slot.walStatus,
    conflicting: null,
    invalidationReason: isLogical ? slot.invalidation : null,
  };
}
