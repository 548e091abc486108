import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Lsn } from '../../../domain/lsn.ts';
import { defaultWalSegmentBytes, type ServerLook } from '../../../domain/server.ts';
import type { LogicalSlot, Slot } from '../../../domain/slot.ts';
import { majorOf } from '../../../domain/version.ts';
import { type DataDirectory, slotDirectory } from '../../../postgres/files/data-directory.ts';
import { twoPhaseAtIn } from '../../../postgres/files/slot-file.ts';
import { type RecordKind, recordsBetween } from '../../../postgres/wal/wal-scan.ts';
import { walSource } from '../../../postgres/wal/wal-source.ts';

/** `XLOG_XACT_PREPARE`. */
export const prepareRecord: RecordKind = (resource, info) => resource === 1 && (info & 0x70) === 0x10;
/** The search runs inside a poll. A slot that spans more WAL is on a busy server, where its restart position soon moves. */
const mostSearchedBytes = 1024n * 1024n;

interface Known {
  readonly slot: LogicalSlot;
  readonly facts: Pick<LogicalSlot, 'twoPhaseAt' | 'noPrepareBefore'>;
}

/**
 * Adds `twoPhaseAt` and `noPrepareBefore` to the slots that have `two_phase`. Before PostgreSQL 18 only the state file has
 * `two_phase_at`, which is then set once in a slot's life. What cannot be read stays absent, and is tried again. Never throws.
 */
export function watchTwoPhase(directory: DataDirectory): (look: ServerLook) => Promise<ServerLook> {
  let known = new Map<string, Known>();
  let startedAtWallMs: number | undefined;

  const factsOf = async (look: ServerLook, slot: LogicalSlot): Promise<Known['facts']> => {
    const last = known.get(slot.name);
    const before = slot.identity !== null && last?.slot.identity === slot.identity ? last : undefined;
    const twoPhaseAt = slot.twoPhaseAt ?? before?.facts.twoPhaseAt ?? (await fromFile(directory, look, slot.name));
    if (twoPhaseAt === null) return {};
    if (twoPhaseAt !== 0n || look.role === 'primary') return { twoPhaseAt };
    const isUnmoved =
      before?.slot.restartLsn === slot.restartLsn && before.slot.confirmedFlushLsn === slot.confirmedFlushLsn;
    const noPrepareBefore = (isUnmoved ? before.facts.noPrepareBefore : null) ?? (await search(directory, look, slot));
    return noPrepareBefore === null ? { twoPhaseAt } : { twoPhaseAt, noPrepareBefore };
  };

  return async (look) => {
    // A file copy replaces the state file while the server is down, and keeps the directory that identifies the slot.
    if (look.startedAtWallMs !== startedAtWallMs) known.clear();
    ({ startedAtWallMs } = look);
    const next = new Map<string, Known>();
    for (const slot of look.slots.filter(hasTwoPhase)) next.set(slot.name, { slot, facts: await factsOf(look, slot) });
    known = next;
    if (next.size === 0) return look;
    const withFacts = (slot: Slot): Slot => (hasTwoPhase(slot) ? { ...slot, ...next.get(slot.name)?.facts } : slot);
    return { ...look, slots: look.slots.map(withFacts) };
  };
}

function hasTwoPhase(slot: Slot): slot is LogicalSlot {
  return slot.type === 'logical' && slot.twoPhase && !slot.temporary && slot.confirmedFlushLsn !== null;
}

async function fromFile(directory: DataDirectory, look: ServerLook, name: string): Promise<Lsn | null> {
  try {
    return twoPhaseAtIn(await readFile(join(slotDirectory(directory, name), 'state')), majorOf(look.versionNum));
  } catch {
    return null;
  }
}

/** The first PREPARE record between the slot's two positions, or else its confirmed position; null = not searched. */
async function search(directory: DataDirectory, look: ServerLook, slot: LogicalSlot): Promise<Lsn | null> {
  const { restartLsn: from, confirmedFlushLsn: until } = slot;
  if (from === null || until === null || until - from > mostSearchedBytes) return null;
  try {
    const wal = await walSource(directory, look.settings.walSegmentBytes ?? defaultWalSegmentBytes);
    for await (const { lsn } of recordsBetween(wal, { from, until }, prepareRecord)) return lsn;
    return until;
  } catch {
    return null;
  }
}
