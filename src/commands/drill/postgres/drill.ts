// The drill: testing `ready` against PostgreSQL itself, without promoting a real server.
//
// The only complete test of a copy is to promote its standby and decode it. That would cost the standby, and a clone of a large
// one takes hours. But logical decoding reads only the catalogs and the WAL, and no user table. So the drill promotes a copy
// that has little else:
//
// 1. It makes a temporary copy of each slot on the primary, so that real slots are never acquired.
// 2. It copies the standby's catalogs, tables with `user_catalog_table`, transaction status, slots and WAL. Every other table
//    and index becomes a sparse file. Tablespaces and a linked `pg_wal` become plain folders. `pg_backup_start` would force a
//    restartpoint, which can invalidate the very slot under test. So `pg_control` is copied first, the copy recovers like a
//    crashed standby, and nothing connects before the end of the WAL. The cost is the replay of one more checkpoint interval.
// 3. It starts the copy on a private socket, and promotes it. The server gets a list of settings and not the real files, because
//    a list of what to switch off would miss the next extension that connects somewhere.
// 4. There it rolls back prepared transactions, commits a test transaction, and writes a checkpoint, which applies
//    `max_slot_wal_keep_size`. On a quiet cluster there is nothing else to compare, and a missing publication or snapshot shows
//    only when a change is decoded.
// 5. For each slot it runs VACUUM on the catalogs, loads the plugin, and decodes on both servers. The servers compute a digest
//    of each transaction, so row data reaches neither the network nor the command. The bounds of that work are fixed before
//    decoding, so they hold even if the command is suspended.
// 6. It waits until the standby's real copy has reached the position where the comparison began. A copy that stays before it may
//    be left from a dropped slot with the same name.
//
// If the throw-away server exits, the standby fails the drill, unless there is evidence that the drill caused it. After a
// failure, the checksums of the standby's own WAL tell damage from other causes. A failure is stored only if it refutes `ready`
// or found damaged WAL, because a record outlasts its cause.

import { withTimeout } from '../../../base/with-timeout.ts';
import { type DrillResult, isFailed, type SlotDrill } from '../../../domain/drill.ts';
import { tableSyncSlotPattern } from '../../../domain/slot.ts';
import { isTemplateName } from '../../../domain/template.ts';
import { majorOf } from '../../../domain/version.ts';
import { isInRecovery } from '../../../manage/postgres/sql/recovery-state.ts';
import { systemIdentifierIn } from '../../../postgres/files/control-data.ts';
import { dataDirectory } from '../../../postgres/files/data-directory.ts';
import { readLockFile } from '../../../postgres/files/lock-file.ts';
import { serverUserOf } from '../../../postgres/files/server-user.ts';
import { copySource } from '../../../slots/postgres/sql/copy-source.ts';
import { drilledServer, type DrilledSlot, slotPositions, type SlotPositions } from './drill-facts.ts';
import { withCause } from './failure-cause.ts';
import { notChecked, stoppedBy } from './findings.ts';
import { notFollowing } from './following.ts';
import { asking, asLimit, DrillLimit, runAgain } from './limit.ts';
import { type Findings, type Rehearsal, rehearse } from './rehearsal.ts';
import { connectTo, type DrillRequest, using } from './request.ts';
import { SpoiledCopy, type Standby } from './standby-copy.ts';

/** Before it, pgoutput delivers no messages, and a primary does not notice a client that died during a statement. */
const oldestMajor = 14;
/** Each takes a connection and a slot on the primary. */
const mostSlotsAtOnce = 8;
const attempts = 3;

/**
 * Rehearses a promotion of the standby on a throw-away copy, and compares each slot with the primary's. It changes neither
 * server, apart from temporary slots on the primary. Throws DrillLimit if it finds no slot to drill, and
 * the reason of `stop` if that is aborted. Whatever goes wrong later is the outcome of a slot.
 */
export async function runDrill(request: DrillRequest, stop: AbortSignal): Promise<DrillResult> {
  const { clock, slots: wanted } = request;
  const [startedAtWallMs, startedAtMs] = [clock.wallMs(), clock.monotonicMs()];
  const signal = withTimeout(stop, request.timeoutMs);
  const limitOf = (error: unknown): DrillLimit => {
    stop.throwIfAborted();
    if (!signal.aborted) return asLimit(error);
    return new DrillLimit(
      `the drill took longer than ${request.timeoutMs / 1_000} s`,
      'raise --timeout, or lower --max-wal',
    );
  };
  const standby = await inspectStandby(request, signal).catch((error: unknown) => Promise.reject(limitOf(error)));
  const primary = await inspectPrimary(request, standby, signal).catch((error: unknown) =>
    Promise.reject(limitOf(error)),
  );

  const usable = primary.slots.filter(({ temporary, confirmedLsn }) => !temporary && confirmedLsn !== null);
  const names =
    typeof wanted === 'function'
      ? usable.filter((slot) => isConsumers(slot) && wanted(slot)).map(({ name }) => name)
      : [...new Set(wanted)];
  if (names.length === 0)
    throw new DrillLimit('the primary has no logical slot that standbys should have', 'run slotkeeper slots');
  const findings: Findings = { slots: new Map(), diskBytes: 0 };
  const chosen = usable.filter(({ name }) => names.includes(name));
  for (const { database, slots } of roundsOf(chosen, primary.freeSlots)) {
    const limit = await withRetries({ request, standby, findings, database }, slots, signal).then(() => null, limitOf);
    for (const { name } of slots) {
      const [found, stopped] = [findings.slots.get(name), limit === null ? undefined : stoppedBy(name, limit)];
      const failure = [found, stopped].find((each) => each !== undefined && isFailed(each));
      const result = failure === undefined ? (found ?? stopped) : await withCause(request, standby, failure, signal);
      if (result !== undefined) findings.slots.set(name, result);
    }
    stop.throwIfAborted();
    const passed = slots.flatMap(({ name }) => findings.slots.get(name) ?? []).filter(isIdentical);
    const doubts = await notFollowing(request, passed, signal).catch((error: unknown) =>
      passed.map(({ slot }) => notChecked(slot, limitOf(error))),
    );
    for (const doubt of doubts) findings.slots.set(doubt.slot, doubt);
  }
  const unknown = new DrillLimit('the primary has no such logical slot', 'run slotkeeper slots for the names');
  return {
    startedAtWallMs,
    durationMs: Math.round(clock.monotonicMs() - startedAtMs),
    diskBytes: findings.diskBytes,
    slots: names.map((name) => findings.slots.get(name) ?? notChecked(name, unknown)),
  };
}

function isIdentical({ outcome }: SlotDrill): boolean {
  return outcome === 'identical';
}

function isConsumers({ name }: DrilledSlot): boolean {
  return !isTemplateName(name) && !tableSyncSlotPattern.test(name);
}

/**
 * The slots of each rehearsal. They take at most half of the primary's free slots, which others may need meanwhile. Each
 * database has its own rehearsals, so that one that cannot be reached does not spoil the others.
 */
function roundsOf(
  slots: readonly DrilledSlot[],
  freeSlots: number,
): readonly { readonly database: string; readonly slots: readonly DrilledSlot[] }[] {
  const size = freeSlots === 0 ? mostSlotsAtOnce : Math.min(mostSlotsAtOnce, Math.ceil(freeSlots / 2));
  return [...Map.groupBy(slots, ({ database }) => database)].flatMap(([database, ofOne]) =>
    Array.from({ length: Math.ceil(ofOne.length / size) }, (_, at) => ({
      database,
      slots: ofOne.slice(at * size, (at + 1) * size),
    })),
  );
}

async function withRetries(rehearsal: Rehearsal, slots: readonly DrilledSlot[], signal: AbortSignal): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    signal.throwIfAborted();
    try {
      await rehearse(rehearsal, slots, signal);
      return;
    } catch (error) {
      if (!(error instanceof SpoiledCopy) || attempt === attempts) throw error;
    }
  }
}

async function inspectStandby({ standby, dataDir }: DrillRequest, signal: AbortSignal): Promise<Standby> {
  const [isStandby, server] = await asking('the local server', () =>
    using(
      connectTo(standby, standby.address.database, signal),
      async (connection) =>
        [await connection.run(isInRecovery(), signal), await connection.run(drilledServer(), signal)] as const,
    ),
  );
  if (!isStandby) throw new DrillLimit('this server is the primary', 'run the drill on the host of a standby');
  const { settings } = server;
  const major = majorOf(Number(settings['server_version_num']));
  if (major < oldestMajor)
    throw new DrillLimit(
      `the drill needs PostgreSQL ${oldestMajor} or later, and this is ${major}`,
      'upgrade PostgreSQL',
    );
  if (settings['dynamic_library_path'] === undefined)
    throw new DrillLimit("the agent's role may not read the server's settings", 'grant it pg_monitor');
  const isSameServer =
    (await systemIdentifierIn(dataDirectory(dataDir))) === server.systemIdentifier &&
    (await readLockFile(dataDir))?.port === Number(settings['port']);
  if (!isSameServer)
    throw new DrillLimit(
      `the local server does not run on ${dataDir}`,
      "correct postgresql.data_dir in the agent's file",
    );
  return { server, major, user: await serverUserOf(dataDir, null) };
}

function inspectPrimary({ primary }: DrillRequest, { server }: Standby, signal: AbortSignal): Promise<SlotPositions> {
  const { host, port, database } = primary.address;
  return asking('the primary', () =>
    using(connectTo(primary, database, signal), async (connection) => {
      const { inRecovery, systemIdentifier } = await connection.run(copySource(), signal);
      if (!inRecovery && systemIdentifier === server.systemIdentifier) return connection.run(slotPositions(), signal);
      throw new DrillLimit(
        `the server at ${host}:${port} is ${inRecovery ? 'a standby, not the primary' : 'of another cluster'}`,
        `wait until slotkeeper list shows the primary as the leader, and ${runAgain}`,
      );
    }),
  );
}
