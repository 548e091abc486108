import { join } from 'node:path';
import { sizeText } from '../../../base/size.ts';
import { isFailed, type SlotDrill } from '../../../domain/drill.ts';
import { isNeededFrom } from '../../../domain/unreadable-file.ts';
import { dataDirectory } from '../../../postgres/files/data-directory.ts';
import { freeBytesAt, sparedBytes } from '../../../postgres/files/free-space.ts';
import { newestUnreadable } from '../../../postgres/files/unreadable-files.ts';
import { allocatedBytes } from './data-files.ts';
import { type DrilledSlot, slotPositions } from './drill-facts.ts';
import { flawOf, notChecked, notUsable, notUsableNow, replaceCopy } from './findings.ts';
import { asking, asLimit, DrillLimit, giveToServer, otherFolder, runAgain } from './limit.ts';
import { openOriginal, type Original } from './original.ts';
import { type Candidate, testSlots } from './promoted-slots.ts';
import { connectTo, type DrillRequest, using } from './request.ts';
import { copyStandby, type Standby, type StandbyCopy } from './standby-copy.ts';
import { commandOf, withThrowawayServer } from './throwaway-server.ts';
import { twoPhaseDoubt } from './two-phase.ts';
import { openWorkspace, type Workspace } from './workspace.ts';

const checkEveryMs = 100;

/** What the rehearsals of one drill have found so far. It outlasts an error. */
export interface Findings {
  readonly slots: Map<string, SlotDrill>;
  diskBytes: number;
}

export interface Rehearsal {
  readonly request: DrillRequest;
  readonly standby: Standby;
  readonly findings: Findings;
  /** Of all its slots. */
  readonly database: string;
}

/** One promotion of one throw-away copy, for these slots of the primary. Adds to the findings until it throws. */
export async function rehearse(rehearsal: Rehearsal, all: readonly DrilledSlot[], stop: AbortSignal): Promise<void> {
  const { request, standby, database } = rehearsal;
  const slots = await withReadableFiles(rehearsal, all, stop);
  if (slots.length === 0) return;
  const workspace = await openWorkspace(request, standby.user);
  const originals: Original[] = [];
  const work = async (signal: AbortSignal): Promise<void> => {
    for (const slot of slots) originals.push(await openOriginal(request, slot, standby.major, signal));
    const ordered = originals.map(({ slot, reference }) => ({
      name: slot.name,
      comparableFrom: reference instanceof DrillLimit ? null : reference.confirmedLsn,
    }));
    const connecting = asking('the standby', () =>
      connectTo(request.standby, request.standby.address.database, signal),
    );
    const copy = await using(connecting, (connection) =>
      copyStandby({ request, standby, workspace, database, slots: ordered }, connection, signal),
    );
    const candidates = await candidatesOf(rehearsal, originals, copy, signal);
    if (candidates.length > 0) await promoteAndTest(rehearsal, workspace, copy, candidates, signal);
  };
  try {
    await withDiskGuard(request.workDir, work, stop);
  } finally {
    for (const { reference } of originals) if (!(reference instanceof DrillLimit)) await reference.connection.close();
    await workspace.remove();
  }
}

/** The slots whose files the real server can read. The others get their findings, which a copy made by root would hide. */
async function withReadableFiles(
  { request, standby, findings }: Rehearsal,
  slots: readonly DrilledSlot[],
  signal: AbortSignal,
): Promise<readonly DrilledSlot[]> {
  const { dataDir, standby: endpoint } = request;
  const file = await newestUnreadable(dataDirectory(dataDir), 0n, Number(standby.server.settings['wal_segment_size']));
  if (file === null) return slots;
  const here = await asking('the standby', () =>
    using(connectTo(endpoint, endpoint.address.database, signal), (connection) =>
      connection.run(slotPositions(), signal),
    ),
  );
  const reason = `the server's user lacks a permission for ${file.path}`;
  return slots.filter(({ name }) => {
    if (!isNeededFrom(file, here.slots.find((copy) => copy.name === name)?.restartLsn ?? null)) return true;
    findings.slots.set(name, notUsableNow(name, reason, giveToServer(join(dataDir, file.path))));
    return false;
  });
}

/** The slots that are worth a promotion. The others get their findings. */
async function candidatesOf(
  { request, findings }: Rehearsal,
  originals: readonly Original[],
  copy: StandbyCopy,
  signal: AbortSignal,
): Promise<readonly Candidate[]> {
  const { primary } = request;
  // After the copy, because only a position that the consumer has not reached by now is ahead of it.
  const now = await asking('the primary', () =>
    using(connectTo(primary, primary.address.database, signal), (connection) =>
      connection.run(slotPositions(), signal),
    ),
  );
  if (now.primaryTimeline !== copy.timeline)
    throw new DrillLimit(
      now.primaryTimeline === null
        ? 'the primary has become a standby'
        : `the primary is on timeline ${now.primaryTimeline}, but this standby is on timeline ${copy.timeline}`,
      `wait until this standby streams from the present primary, and ${runAgain}`,
    );
  return originals.flatMap((original) => {
    const { name } = original.slot;
    const slot = now.slots.find((each) => each.name === name);
    const copied = copy.slots.get(name);
    const flaw =
      slot === undefined
        ? notChecked(name, new DrillLimit('the slot was dropped on the primary during the drill', runAgain))
        : flawOf(request, slot, copied);
    if (flaw !== null) findings.slots.set(name, flaw);
    if (flaw !== null || copied === undefined) return [];
    return [{ ...original, copied, consumerLsn: slot?.confirmedLsn ?? null }];
  });
}

async function promoteAndTest(
  { request, standby, findings, database }: Rehearsal,
  workspace: Workspace,
  { end, release }: StandbyCopy,
  candidates: readonly Candidate[],
  signal: AbortSignal,
): Promise<void> {
  // This holds even if the copy does not start, or if the file is past the range that is decoded.
  for (const { name, missingWal } of candidates.map(({ copied }) => copied))
    if (missingWal !== null)
      findings.slots.set(name, {
        ...notUsable(name, `WAL segment ${missingWal} is missing in pg_wal`, replaceCopy(request, name)),
        damagedBefore: end,
      });
  for (const { copied, twoPhaseAt = null } of candidates.filter(({ slot }) => !findings.slots.has(slot.name))) {
    const doubt = await twoPhaseDoubt({ dataDir: request.dataDir, standby, end }, copied, twoPhaseAt, signal).catch(
      asLimit,
    );
    if (doubt !== null) findings.slots.set(copied.name, notChecked(copied.name, doubt));
  }
  request.onProgress('Replaying the WAL and promoting the copy');
  await release();
  const command = await commandOf(request.dataDir);
  const start = { workspace, user: standby.user, command, standby: standby.server, clock: request.clock };
  await withThrowawayServer(
    start,
    async (server) => {
      const measure = async (): Promise<void> => {
        findings.diskBytes = Math.max(findings.diskBytes, await allocatedBytes(workspace.path));
      };
      // The first checkpoint removes WAL.
      await measure();
      for await (const result of testSlots(
        { request, standby: standby.server, server, database, end },
        candidates,
        signal,
      ))
        if (isFailed(result) || !findings.slots.has(result.slot)) findings.slots.set(result.slot, result);
      await measure();
    },
    signal,
  );
}

/**
 * Aborts `work` when the disk is about to fill. The estimate before the start cannot know how much of the hollow files replay
 * fills, nor what others write meanwhile.
 */
async function withDiskGuard<T>(
  folder: string,
  work: (signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const full = new AbortController();
  const why = `the drill was stopped because less than ${sizeText(sparedBytes)} was left in ${folder}`;
  const check = (freeBytes: number): void => {
    if (freeBytes < sparedBytes) full.abort(new DrillLimit(why, otherFolder));
  };
  const timer = setInterval(() => void freeBytesAt(folder).then(check, () => undefined), checkEveryMs);
  try {
    return await work(AbortSignal.any([signal, full.signal]));
  } catch (error) {
    full.signal.throwIfAborted();
    throw error;
  } finally {
    clearInterval(timer);
  }
}
