import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { listed } from '../../../base/listed.ts';
import { isFailed, type SlotDrill } from '../../../domain/drill.ts';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import { majorOf } from '../../../domain/version.ts';
import { xidPrecedes } from '../../../domain/xid.ts';
import { checkpoint } from '../../../manage/postgres/sql/recovery-state.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import type { Statement } from '../../../postgres/connection/statement.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { namesIn } from '../../../postgres/files/data-directory.ts';
import { ServerError } from '../../../postgres/port.ts';
import { publicationsHere } from '../../../postgres/sql/publications.ts';
import { dropSlot } from '../../../slots/postgres/sql/drop-slot.ts';
import { compareSlot, type SlotComparison } from './compare-slot.ts';
import { tempFileBytes } from './decoding-bounds.ts';
import { type DrilledServer, type DrilledSlot, slotPositions } from './drill-facts.ts';
import * as steps from './drill-steps.ts';
import { notChecked, notUsable, notUsableNow, replaceCopy } from './findings.ts';
import { asking, asLimit, DrillLimit, isAboutSlot, repairStandby, safeText, StandbyFailure } from './limit.ts';
import { type Original, standInFix, temporaryName } from './original.ts';
import { type DrillRequest, using } from './request.ts';
import { type CopiedSlot, mayBeTorn } from './standby-copy.ts';
import type { ThrowawayServer } from './throwaway-server.ts';
import { afterCheckpoint } from './wal-files.ts';

/** A slot that the standby has, without a flaw that shows before a promotion. */
export interface Candidate extends Original, Pick<SlotComparison, 'consumerLsn'> {
  readonly copied: CopiedSlot;
}

export interface Promoted {
  readonly request: DrillRequest;
  readonly standby: DrilledServer;
  readonly server: ThrowawayServer;
  /** Of all the slots. */
  readonly database: string;
  readonly end: Lsn;
}

const loggedWithinMs = 10_000;
const where = 'the throw-away server';

/** Does on the promoted copy what a new primary soon does, and tests each slot. Yields one result for each. */
export async function* testSlots(
  promoted: Promoted,
  candidates: readonly Candidate[],
  signal: AbortSignal,
): AsyncGenerator<SlotDrill> {
  const { server, request, database, end } = promoted;
  const { test, slots } = await prepare(promoted, (connection) => afterPromotion(connection, end, signal));
  const snapshots = new Set(await namesIn(server.directory.snapshots));
  // A slot must not rely on the catalog rows that an older one retains, because that one's consumer moves on.
  const xminOf = ({ copied }: Candidate): number => copied.catalogXmin ?? 0;
  const oldestFirst = candidates.toSorted(
    (a, b) => Number(xidPrecedes(xminOf(b), xminOf(a))) - Number(xidPrecedes(xminOf(a), xminOf(b))),
  );
  for (const candidate of oldestFirst) {
    const { name } = candidate.slot;
    request.onProgress(`Decoding ${name}`);
    await prepare(promoted, (connection) => runListed(connection, steps.vacuumCommands(), signal));
    const state = slots.find((slot) => slot.name === name);
    const crashes = await server.crashes();
    const outcome = await using(server.connect(database), (connection) =>
      testSlot(promoted, { ...candidate, test }, state, connection, signal),
    ).catch((error: unknown) => ({ error }));
    signal.throwIfAborted();
    const hasCrashed = 'error' in outcome && (await isCrash(promoted, outcome.error, crashes));
    await asking(where, () => dropOnceBack(server, candidate.slot, signal));
    const found = 'error' in outcome ? failureOf(promoted, candidate, outcome.error, hasCrashed) : outcome;
    // A later drill with another plugin may miss this failure.
    yield isFailed(found) ? { ...found, plugin: candidate.decoder.plugin } : found;
    // Nor on a snapshot that the decoding of another slot has written.
    for (const file of await namesIn(server.directory.snapshots))
      if (file.endsWith('.snap') && !snapshots.has(file)) await rm(join(server.directory.snapshots, file));
  }
}

/** Work that any primary can do. If it fails, and not for a limit of the drill, the standby's files are damaged. */
async function prepare<T>(promoted: Promoted, work: (connection: Connection) => Promise<T>): Promise<T> {
  const { server, database, standby } = promoted;
  const crashes = await server.crashes();
  try {
    return await using(server.connect(database), work);
  } catch (error) {
    const isDamage = isAboutSlot(error) ? !needsPreload(standby, error) : await isCrash(promoted, error, crashes);
    if (!isDamage || mayBeTorn(standby)) throw asLimit(error, where);
    throw new StandbyFailure(`after the promotion: ${safeText(error)}`, repairStandby);
  }
}

function needsPreload({ settings }: DrilledServer, error: ServerError): boolean {
  return /preload/i.test(postgresText(error)) && settings['shared_preload_libraries'] !== '';
}

/** Writes the first transaction, and then the first checkpoint, which applies `max_slot_wal_keep_size`. */
async function afterPromotion(
  connection: Connection,
  end: Lsn,
  signal: AbortSignal,
): Promise<{ readonly test: SlotComparison['test']; readonly slots: readonly DrilledSlot[] }> {
  const replayed = await connection.run(steps.endOfReplay(), signal);
  if (replayed < end)
    throw new StandbyFailure(
      `replay from the last restartpoint ended at ${formatLsn(replayed)}, before ${formatLsn(end)}`,
      afterCheckpoint,
    );
  await runListed(connection, steps.rollbackCommands(), signal);
  await connection.run(steps.disableEventTriggers(), signal);
  const schema = temporaryName();
  await connection.run(steps.writeTestTransaction(schema), signal);
  const test = await connection.run(steps.testTransaction(schema), signal);
  await connection.run(checkpoint(), signal);
  return { test, slots: (await connection.run(slotPositions(), signal)).slots };
}

async function runListed(
  connection: Connection,
  list: Statement<readonly string[]>,
  signal: AbortSignal,
): Promise<void> {
  for (const command of await connection.run(list, signal)) await connection.run(steps.listedCommand(command), signal);
}

/** The connection ends a moment before the postmaster logs why. */
async function isCrash({ server, request: { clock } }: Promoted, error: unknown, before: number): Promise<boolean> {
  if (!(error instanceof ServerError) || error.sqlstate !== null) return false;
  const deadlineMs = clock.monotonicMs() + loggedWithinMs;
  while ((await server.crashes()) === before) {
    if (clock.monotonicMs() > deadlineMs) return false;
    await pause(clock, 50);
  }
  return true;
}

/** A crash also ends a connection that was made a moment later. */
async function dropOnceBack(server: ThrowawayServer, slot: DrilledSlot, signal: AbortSignal): Promise<void> {
  try {
    await using(server.connect(slot.database), (connection) =>
      connection.run(dropSlot({ name: slot.name, type: 'logical' }), signal),
    );
  } catch (error) {
    if (!(error instanceof ServerError) || error.trouble === 'refused' || signal.aborted) throw error;
    await dropOnceBack(server, slot, signal);
  }
}

/** `state`: the slot after the first checkpoint. Throws what the promoted server answers. */
async function testSlot(
  { request, standby, end }: Promoted,
  { slot, decoder, reference, consumerLsn, test }: Candidate & Pick<SlotComparison, 'test'>,
  state: DrilledSlot | undefined,
  connection: Connection,
  signal: AbortSignal,
): Promise<SlotDrill> {
  const { name, plugin, database } = slot;
  if (state === undefined)
    return notUsable(name, 'the copy does not survive the promotion', replaceCopy(request, name));
  if (state.invalidation !== null) {
    const error = await connection.run(steps.peekOnce(name), signal).catch((thrown: unknown) => thrown);
    const said = error instanceof ServerError ? `: ${postgresText(error)}` : '';
    const remedy = state.invalidation === 'wal_removed' ? 'raise max_slot_wal_keep_size, or ' : '';
    const reason = `PostgreSQL invalidates the copy after the promotion (${state.invalidation})${said}`;
    return notUsableNow(name, reason, remedy + replaceCopy(request, name));
  }
  const major = majorOf(Number(standby.settings['server_version_num']));
  await connection.run(steps.limitTempFiles(tempFileBytes(request.maxWalBytes), major), signal);
  // Copying a slot loads the plugin, as the start of a consumer does.
  let copy = await connection.run(steps.copyForDrill(name, temporaryName(), plugin), signal);
  if (decoder.plugin !== plugin) {
    copy = await connection
      .run(steps.copyForDrill(name, temporaryName(), decoder.plugin), signal)
      .catch((error: unknown) => Promise.reject(new DrillLimit(asLimit(error, where).message, standInFix)));
  }
  const result = await compareSlot(
    {
      slot: name,
      decoder,
      isStandIn: decoder.plugin !== plugin,
      copy: { ...copy, connection },
      reference,
      consumerLsn,
      end,
      test,
    },
    request,
    signal,
  );
  if (plugin !== 'pgoutput' || isFailed(result)) return result;
  // From 18 on, pgoutput skips the changes of a missing publication without an error.
  const existing = (await connection.run(publicationsHere(), signal)).map((publication) => publication.name);
  const missing = decoder.plugin === 'pgoutput' ? decoder.publications.filter((one) => !existing.includes(one)) : [];
  if (missing.length > 0)
    return notUsable(name, `publication ${listed(missing.map((one) => `"${one}"`))} does not exist`, publicationFix);
  return existing.length > 0 ? result : notUsable(name, `database "${database}" has no publication`, publicationFix);
}

/** The name may be wrong, or the standby may lag, so this does not show that the primary's slot is broken. */
const publicationFix =
  "create the publication, or correct the slot's publications, and drill again; recreate the slot only if its consumer still fails with this error";

function failureOf(
  { standby, request, end }: Promoted,
  { slot, copied }: Candidate,
  error: unknown,
  hasCrashed: boolean,
): SlotDrill {
  const { name, plugin } = slot;
  if (hasCrashed) return notUsable(name, 'decoding the copy crashes the promoted server', replaceCopy(request, name));
  if (!isAboutSlot(error)) return notChecked(name, asLimit(error, where));
  // The throw-away server's messages are never translated.
  const reason = postgresText(error);
  // A huge record at the end of a bounded range can reach into WAL that was not copied.
  const isBounded = (copied.confirmedLsn ?? end) + BigInt(request.maxWalBytes) < end;
  if (isBounded && copied.missingWal === null && reason.startsWith('requested WAL segment'))
    return notChecked(
      name,
      new DrillLimit('a record reaches past the WAL that the drill has copied', 'raise --max-wal'),
    );
  if (needsPreload(standby, error))
    return notChecked(name, new DrillLimit(reason, 'none: the drill loads no shared_preload_libraries'));
  if (error.sqlstate === sqlstate.undefinedObject && reason.startsWith('publication'))
    return notUsable(name, reason, publicationFix);
  if (reason.includes(plugin) && /file|librar|plugin/.test(reason))
    return notUsableNow(name, reason, `install ${plugin} on this host, and allow it in output_plugin_libraries`);
  return notUsable(name, reason, replaceCopy(request, name));
}

/** PostgreSQL's own message, without what slotkeeper was doing. */
function postgresText(error: ServerError): string {
  return safeText(error.cause instanceof Error ? error.cause : error);
}
