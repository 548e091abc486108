import { sql } from '../../base/command.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { copyTableAgain, lossOfTableSync, type TableSync } from '../../domain/table-sync.ts';
import type { ClusterReading } from '../cluster.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { confirmed } from '../terminal/confirmation.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { unlessInterrupted, waitForKeys } from '../waiting.ts';
import { acknowledgementLines } from './acknowledge-loss.ts';
import { requestOperation } from './slot-requests.ts';

const timeoutMs = 20_000;

/**
 * `slotkeeper recreate-slot` for a table synchronization slot: ends the report of its loss. Only the subscriber may create the slot
 * again. It would accept one from anybody else, and the table would silently lack the changes before that.
 */
export async function acceptTableSyncLoss(
  reading: ClusterReading,
  { slot, force }: { readonly slot: string; readonly force: boolean },
  terminal: Terminal,
): Promise<ExitCode> {
  const lost = lostIn(reading.keys, slot);
  if (lost === null) {
    terminal.out(`Slot ${slot} is not reported as lost; there is nothing to do.`);
    return exitCodes.ok;
  }
  terminal.out("Only the subscriber can recreate this slot. As a superuser in the subscription's database there, run:");
  terminal.out(`  ${copyTableAgain(slot).text}`);
  terminal.out('If the table is stuck, this empties it and has it copied again. Otherwise it changes nothing.');
  terminal.out('First save any rows of the table that come from elsewhere.');
  if (lost.stage === 'invalidated') {
    const drop = sql`SELECT pg_drop_replication_slot(${slot});`;
    terminal.out(
      `The report ends when the subscriber drops the slot. If the subscription is gone, run on the primary: ${drop.text}`,
    );
    return exitCodes.ok;
  }
  if (!force && !(await confirmed(terminal, `If you have run it, end the report of ${slot}?`)))
    return exitCodes.failure;
  const request = { from: lost.position, database: lost.database, plugin: lost.plugin };
  const operation = requestOperation(reading, { recreate: new Map([[slot, request]]) });
  const result = await reading.consul.transact([operation], terminal.stop);
  if (result.kind === 'refused')
    throw new Error(`nothing was changed: another request was made at the same time (${result.why}); try again`);
  const waiting = waitForKeys(reading, timeoutMs, terminal.stop, (keys) => {
    const isOver = lostIn(keys, slot) === null;
    return { isEnough: isOver, seen: isOver };
  });
  const pending = 'the request stays in effect until a leader has read it';
  if (!(await unlessInterrupted(waiting, terminal, pending)))
    throw new Error(`the report has not ended yet; ${pending}`);
  terminal.out(`Success: slot ${slot} is no longer reported as lost.`);
  for (const line of acknowledgementLines(reading.keys, slot)) terminal.out(line);
  return exitCodes.ok;
}

function lostIn({ status }: ClusterKeys, slot: string): TableSync | null {
  const sync = status?.value?.extras?.tableSyncs?.get(slot);
  return sync !== undefined && lossOfTableSync(sync) !== null ? sync : null;
}
