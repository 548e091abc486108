import { ledgerAfterRestore } from '../../src/commands/backup/postgres/remember-slots.ts';
import { slotsToPlace } from '../../src/commands/backup/postgres/slots-to-place.ts';
import { decodeSlotHistory } from '../../src/consul/codec/history.ts';
import { formatLsn, type Lsn, maxLsn } from '../../src/domain/lsn.ts';
import { emptyLedger } from '../../src/postgres/files/ledger.ts';
import { skippedBy } from './oracle.ts';
import type { PgServer } from './pg-server.ts';
import type { LogicalPgSlot } from './pg-slot.ts';
import type { Random } from './random.ts';
import { simKeys } from './sim-agent.ts';
import type { Moment, NotedSlot, SlotNote, SlotNotes } from './slot-notes.ts';
import type { World } from './world.ts';

/** A slot that is there for longer, beside a primary that an agent has seen for longer, has been written down. */
const notedWithinMs = 6_000;

/** What is restored: to which moment, with which last note before it, and out of which earlier backup. */
export interface Backup {
  readonly moment: Moment;
  readonly note: SlotNote | null;
  readonly ledger: Moment['ledger'];
  /** From where on the WAL is in the archive. */
  readonly archivedFrom: Lsn;
  /** How far consumers of the original may have got. */
  readonly consumersAt: Lsn;
}

interface LostInRestore {
  readonly slot: string;
  readonly position: Lsn;
}

/** In how many archives retention has removed what slots need from before the backup. */
const cutShare = 0.3;

/** Some moment of the original, as a point in time; null = it has none. */
export function someBackup({ notes, moments }: SlotNotes, original: World, random: Random): Backup | null {
  if (moments.length === 0) return null;
  const at = random.int(0, moments.length - 1);
  const moment = moments[at]!;
  const { ledger, lsn } = moments[random.int(0, at)]!;
  // A simulated note takes no room in the WAL, so a later one can have the same position.
  const isBefore = ({ atMs, branch, lsn }: SlotNote): boolean =>
    atMs <= moment.atMs && lsn <= moment.lsn && moment.branch.contains(branch, lsn);
  const ends = [...original.cluster.servers.values()].map(({ branch }) => branch.end);
  const archivedFrom = random.chance(cutShare) ? lsn : 0n;
  return { moment, note: notes.findLast(isBefore) ?? null, ledger, archivedFrom, consumersAt: ends.reduce(maxLsn) };
}

/** A slot that an agent should have recorded before the moment and did not; false = it recorded all, null = none was due. */
export function forgottenSlot({ moments }: SlotNotes, { moment, note }: Backup): string | false | null {
  const lately = moments.filter(({ atMs }) => atMs <= moment.atMs && moment.atMs - atMs <= notedWithinMs);
  const isLong = moment.atMs - (lately[0]?.atMs ?? Infinity) > notedWithinMs - 1_000;
  if (!isLong || lately.some(({ isWatched, branch }) => !isWatched || branch !== moment.branch)) return null;
  const known = new Set([...(note?.slots ?? []), ...(note?.lost ?? [])].map(({ name }) => name));
  const old = [...moment.consumers].filter(([, { sinceMs }]) => moment.atMs - sinceMs > notedWithinMs);
  return old.length === 0 ? null : (old.find(([name]) => !known.has(name))?.[0] ?? false);
}

/** `slotkeeper restore-slots` on the first server of a new cluster; the others are copied from it. Resolves to what is lost. */
export async function restoreInto(world: World, backup: Backup): Promise<readonly LostInRestore[]> {
  const [first, ...others] = world.members.map(({ server }) => server);
  const lost = await restoreServer(first!, backup, world.cluster.systemIdentifier);
  for (const server of others) {
    world.ha.rebuild(server);
    world.ha.attach(server, first!);
    server.start(0);
  }
  for (const [slot, { position }] of backup.moment.consumers) {
    if (first!.slots.has(slot))
      world.workload.consumers.set(slot, { slot, position, mood: 'moving', hasRead: true, sinceMs: 0 });
  }
  return lost;
}

async function restoreServer(
  server: PgServer,
  { moment, note, ledger, archivedFrom, consumersAt }: Backup,
  systemIdentifier: string,
): Promise<readonly LostInRestore[]> {
  recover(server, moment);
  const bring = (from: Lsn): Promise<string | null> => Promise.resolve(from < archivedFrom ? 'it is nowhere' : null);
  const wal = { end: moment.lsn, bring };
  const { usable, missing } = await slotsToPlace(note ?? { slots: [], lost: [] }, wal);
  const undecodable = usable.filter(({ slot }) => server.catalogHorizon > slot.needsRowsFrom);
  const placed = usable.filter((slot) => !undecodable.includes(slot));
  for (const slot of placed) place(server, slot);
  const tried = undecodable.map(({ name, state }) => ({ slot: name, position: state.confirmedFlushLsn }));
  const lost = [...missing, ...tried];
  const starts = placed.map(({ name, state }) => ({ name, restartLsn: state.restartLsn }));
  const before = ledger ?? emptyLedger({ member: server.name, systemIdentifier });
  server.files.ledger = ledgerAfterRestore(before, { placed: starts, lost, isCurrent: note !== null });
  server.passPosition(consumersAt);
  return lost;
}

/** Replays all WAL up to the moment, from where the cluster was made. */
function recover(server: PgServer, { branch, lsn }: Moment): void {
  const start = server.oldestWal;
  server.slots.clear();
  server.snapshots.clear();
  server.running.clear();
  server.role = 'standby';
  server.branch = branch;
  server.replayed = start;
  server.received = lsn;
  server.promote(branch.timeline + 1);
}

function place(server: PgServer, { name, slot, hasSnapshot }: NotedSlot): void {
  if (hasSnapshot) server.snapshots.add(slot.restart);
  const placed: LogicalPgSlot = {
    ...slot,
    active: false,
    synced: false,
    own: 'never',
    madeBy: 'operator',
    identity: server.nextSlotIdentity(),
  };
  server.slots.set(name, placed);
}

/** What a consumer of the restored cluster would miss of the data that is there, right after the restore; null = nothing. */
export function missedAfterRestore({ members }: World, { moment }: Backup): string | null {
  const { server } = members[0]!;
  for (const [name, { position }] of moment.consumers) {
    const slot = server.logical(name);
    if (slot === undefined) continue;
    if (slot.confirmed > position)
      return `slot ${name} goes on at ${formatLsn(slot.confirmed)}, its consumer was at ${formatLsn(position)}`;
    const skipped = skippedBy(server, slot);
    if (skipped !== null) return `slot ${name}: ${skipped}`;
  }
  return null;
}

/** A slot that did not come back, and nothing says so; null = all are on record. */
export function unrecordedAfterRestore(world: World, lost: readonly LostInRestore[]): string | null {
  const text = world.consul.state.keys.get(simKeys.slotHistory)?.value ?? '[]';
  const gaps = (decodeSlotHistory(text, () => undefined) ?? []).flatMap((entry) => entry.gaps);
  const wanted = lost.filter(({ slot }) => !world.config.ignored.includes(slot));
  const missing = wanted.find(({ slot, position }) => !gaps.some((gap) => gap.slot === slot && gap.from <= position));
  return missing === undefined
    ? null
    : `S3: slot ${missing.slot} did not come back from ${formatLsn(missing.position)} on, and has no gap record`;
}
