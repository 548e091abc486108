import { printable } from '../../base/printable.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import type { ClusterKeys, HistoryEntry } from '../../domain/cluster.ts';
import { groupedEffects, headlineOf } from '../../report/summaries/failover-words.ts';
import { failoversOf } from '../../report/summaries/failovers.ts';
import { describeDrop, dropsOf } from '../../report/summaries/slot-drops.ts';
import { warnIfNoKeys, withCluster } from '../cluster.ts';
import type { Format } from '../arguments/display-options.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { formatted } from '../terminal/table-format.ts';
import { type Fitting, left, noteLines, right, type Table } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';

/**
 * `slotkeeper history`: the ends of timelines. With `--json` in the form of the key: arrays, positions in bytes. `format`: the
 * table otherwise.
 */
export function history(
  options: AccessOptions & { readonly json: boolean; readonly format: Format },
  terminal: Terminal,
): Promise<ExitCode> {
  return withCluster(options, terminal, (reading) => {
    const { keys } = reading;
    warnIfNoKeys(reading, terminal);
    const entries = keys.history?.value ?? [];
    const lines = options.json ? [historyJson(entries)] : formatted(historyTable(entries), options.format, terminal);
    for (const line of lines) terminal.out(line);
    // The other formats are read by programs, which expect patronictl's rows only.
    if (options.json || options.format !== 'pretty') return exitCodes.ok;
    for (const line of changeLines(keys, terminal)) terminal.out(line);
    for (const drop of dropsOf(keys))
      terminal.out(printable(`${drop.timestamp} ${drop.leader}: ${describeDrop(drop)}`));
    return exitCodes.ok;
  });
}

/** Each leader change with its cause, the time without a primary and the effect on the slots; oldest first, like the table. */
export function changeLines(keys: ClusterKeys, fitting: Fitting): readonly string[] {
  return failoversOf(keys)
    .toReversed()
    .flatMap((failover) => [
      ...noteLines('', headlineOf(failover), fitting),
      ...(failover.slots === null ? [] : groupedEffects(failover.slots)).flatMap(({ names, text }) =>
        noteLines('  ', `${names} ${text}`, fitting),
      ),
    ]);
}

export function historyTable(entries: readonly HistoryEntry[]): Table {
  return {
    title: null,
    columns: [right('TL'), right('LSN'), left('Reason'), left('Timestamp'), left('New Leader')],
    rows: entries.map(({ timeline, lsn, reason, timestamp, newLeader }) => [
      timeline,
      { text: String(lsn), value: Number(lsn) },
      reason,
      timestamp ?? '',
      newLeader ?? '',
    ]),
  };
}

function historyJson(entries: readonly HistoryEntry[]): string {
  const lines = entries.map(({ timeline, lsn, reason, timestamp, newLeader }) => {
    const words = [reason, timestamp, newLeader].filter((word) => word !== null).map((word) => JSON.stringify(word));
    // Positions are larger than what a number can hold exactly, so they are written digit by digit.
    return `[${[String(timeline), String(lsn), ...words].join(',')}]`;
  });
  return `[${lines.join(',')}]`;
}
