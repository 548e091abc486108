import { randomBytes } from 'node:crypto';
import { inProse } from '../../../base/command.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { hbaLine } from '../../../postgres/connection/hba-line.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { twoPhaseAtIn } from '../../../postgres/files/slot-file.ts';
import { ServerError } from '../../../postgres/port.ts';
import { failoverFacts } from '../../../postgres/sql/failover-facts.ts';
import { publicationsHere } from '../../../postgres/sql/publications.ts';
import { readBinaryFile } from '../../../postgres/sql/read-binary-file.ts';
import { slotSpan } from '../../../slots/postgres/sql/slot-span.ts';
import type { Decoder } from './decode-digests.ts';
import { tempFileBytes } from './decoding-bounds.ts';
import { decodingSettings } from './digests.ts';
import type { DrilledSlot } from './drill-facts.ts';
import { copyForDrill, limitTempFiles, type TemporaryCopy } from './drill-steps.ts';
import { asLimit, DrillLimit, runAgain } from './limit.ts';
import { connectTo, type DrillRequest, type Endpoint, using } from './request.ts';
import { statePath } from './slot-watch.ts';

/** A temporary copy of the primary's slot. Each has its own connection, because an error drops all those of a session. */
export interface Reference extends TemporaryCopy {
  readonly connection: Connection;
  readonly restartLsn: Lsn;
}

/** A slot of the primary, ready to be compared. */
export interface Original {
  readonly slot: DrilledSlot;
  readonly decoder: Decoder;
  /** Or why there is none. */
  readonly reference: Reference | DrillLimit;
  /** Absent = the slot has none, or the role may not read its file. */
  readonly twoPhaseAt?: Lsn;
}

export const standInFix = 'install the contrib modules, and allow test_decoding in output_plugin_libraries';

export function temporaryName(): string {
  return `slotkeeper_drill_${randomBytes(4).toString('hex')}`;
}

/** The caller closes the connection of the reference. */
export async function openOriginal(
  request: DrillRequest,
  slot: DrilledSlot,
  major: number,
  signal: AbortSignal,
): Promise<Original> {
  const named = request.publications.get(slot.name) ?? publicationsIn(slot.command ?? '');
  let decoder = decoderFor(slot, named);
  if (slot.invalidation !== null) {
    const why = `the primary's own slot is invalidated (${slot.invalidation}), so there is nothing to compare with`;
    return { slot, decoder, reference: new DrillLimit(why, `run slotkeeper recreate-slot ${slot.name}`) };
  }
  let connection: Connection | undefined;
  try {
    connection = await connectTo(request.primary, slot.database, signal, {
      statementTimeoutMs: request.timeoutMs,
      known: { major },
      settings: {
        ...decodingSettings,
        // The primary releases the copy even if this process is suspended, or is killed during a statement.
        idle_session_timeout: String(request.timeoutMs),
        client_connection_check_interval: '1s',
        // Decoding waits for the locks of a prepared transaction, which may stay for ever.
        lock_timeout: '60s',
      },
    });
    await connection.run(limitTempFiles(tempFileBytes(request.maxWalBytes), major), signal);
    if (slot.plugin === 'pgoutput' && named.length === 0) {
      // A subscription names its slot after itself, and often its publication too.
      const existing = await connection.run(publicationsHere(), signal);
      if (existing.some(({ name }) => name === slot.name)) decoder = decoderFor(slot, [slot.name]);
    }
    const file = slot.twoPhase
      ? await connection.run(readBinaryFile(statePath(slot.name)), signal).catch(() => null)
      : null;
    const twoPhaseAt = file === null ? null : twoPhaseAtIn(file, major);
    const copy = await connection.run(copyForDrill(slot.name, temporaryName(), decoder.plugin), signal);
    const span = await connection.run(slotSpan(copy.name), signal);
    if (span === null) throw new DrillLimit("the primary has invalidated the drill's temporary slot", runAgain);
    const reference = { ...copy, connection, restartLsn: span.restart };
    return { slot, decoder, reference, ...(twoPhaseAt === null ? {} : { twoPhaseAt }) };
  } catch (error) {
    await connection?.close();
    signal.throwIfAborted();
    const limit = limitOnPrimary(error);
    const isBarred = error instanceof ServerError && error.sqlstate === sqlstate.invalidAuthorization;
    const fix = isBarred ? await hbaFix(request.primary, slot.database, signal) : null;
    return { slot, decoder, reference: fix === null ? limit : new DrillLimit(limit.message, fix) };
  }
}

/** The drill has logged in to the agent's database, where the primary tells which address it sees. Null = it does not. */
async function hbaFix(primary: Endpoint, database: string, signal: AbortSignal): Promise<string | null> {
  const facts = await using(connectTo(primary, primary.address.database, signal), (connection) =>
    connection.run(failoverFacts(), signal),
  ).catch(() => null);
  if (facts?.clientAddress == null) return null;
  const line = hbaLine(database, primary.credentials.user, facts.clientAddress, facts.settings.password_encryption);
  return `on the primary, add "${inProse(line)}" to pg_hba.conf (the line must precede any that rejects this login), then \`SELECT pg_reload_conf();\``;
}

function limitOnPrimary(error: unknown): DrillLimit {
  const limit = asLimit(error, 'the primary');
  if (error instanceof ServerError && error.sqlstate === sqlstate.configurationLimitExceeded)
    return new DrillLimit(limit.message, 'keep one of max_replication_slots free on the primary');
  return limit.message.includes('test_decoding') ? new DrillLimit(limit.message, standInFix) : limit;
}

/** Only the consumer knows the options of other plugins. test_decoding stands in for them, and skips no table. */
function decoderFor({ plugin }: DrilledSlot, publications: readonly string[]): Decoder {
  return plugin === 'pgoutput' && publications.length > 0 ? { plugin, publications } : { plugin: 'test_decoding' };
}

/** The publications in a consumer's `START_REPLICATION` command; none if it names none, or was cut short. */
export function publicationsIn(command: string): readonly string[] {
  const [, list = ''] = /^START_REPLICATION .*\bpublication_names"? +'((?:[^']|'')*)' *[,)]/s.exec(command) ?? [];
  return [...list.replaceAll("''", "'").matchAll(/"((?:[^"]|"")*)"|[^\s,]+/g)].map(
    ([word, quoted]) => quoted?.replaceAll('""', '"') ?? word.replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase()),
  );
}
