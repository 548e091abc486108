import { shell } from '../../base/command.ts';
import { sizeText } from '../../base/size.ts';
import { type Consumer, consumersIn, isNearInvalidation } from '../../cluster/consumers.ts';
import { currentStatus, seesNoKeys } from '../../cluster/members.ts';
import { lostTableSyncs } from '../../cluster/table-syncs.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { verdictWords } from '../../domain/check.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { formatLsn } from '../../domain/lsn.ts';
import type { Method } from '../../domain/slot.ts';
import { NewerFormatError } from '../../domain/stored-format.ts';
import { clientText, consumerToJson, invalidationText } from '../../report/summaries/consumers.ts';
import { describeDrill, drillToJson } from '../../report/summaries/drills.ts';
import { describeGate, slotsUnknownBecause, type TemplateRow, templateRows } from '../../report/summaries/explain.ts';
import { gateToJson, historyToJson, lostToJson, templateToJson } from '../../report/summaries/slots-json.ts';
import type { Format } from '../arguments/display-options.ts';
import { noKeysText, warnIfNoKeys, withCluster } from '../cluster.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { problemLines } from '../failure.ts';
import { toJson } from '../terminal/json.ts';
import { formatted } from '../terminal/table-format.ts';
import { type Cell, type Fitting, left, noteLines, right, type Table, tableLines } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { watched } from '../terminal/watching.ts';
import { describeRange, slotHistoryLines, slotHistoryTable } from './slot-history.ts';
import { type SlotRow, slotRows, verdictColours } from './slot-rows.ts';

/** `slotkeeper slots`: each slot on each member, or with `--history` what became of slots at promotions. */
export function slots(
  options: AccessOptions & Form & { readonly history: boolean; readonly everySeconds: number | null },
  terminal: Terminal,
): Promise<ExitCode> {
  return watched(options.everySeconds, terminal, (screen) =>
    withCluster(options, screen, (reading) => {
      const { keys, configProblems } = reading;
      const isText = !options.json && options.format === 'pretty';
      if (isText && seesNoKeys(keys)) {
        screen.out(`UNKNOWN: ${noKeysText(reading)}`);
        return exitCodes.ok;
      }
      warnIfNoKeys(reading, screen);
      for (const line of problemLines(configProblems)) screen.err(line);
      for (const line of options.history ? historyOf(keys, options, screen) : slotsOf(keys, options, screen)) {
        screen.out(line);
      }
      return exitCodes.ok;
    }),
  );
}

/** `json`: all that is known; otherwise the table in a format. */
interface Form {
  readonly json: boolean;
  readonly format: Format;
}

function historyOf(keys: ClusterKeys, { json, format }: Form, fitting: Fitting): readonly string[] {
  if (keys.slotHistory?.newer !== undefined) throw new NewerFormatError(keys.slotHistory.newer);
  const entries = keys.slotHistory?.value ?? [];
  if (json) return [toJson(historyToJson(entries))];
  return format === 'pretty'
    ? slotHistoryLines(entries, fitting)
    : formatted(slotHistoryTable(entries), format, fitting);
}

function slotsOf(keys: ClusterKeys, { json, format }: Form, fitting: Fitting): readonly string[] {
  if (json) return [toJson(slotsDocument(keys))];
  if (format !== 'pretty') return formatted(slotTable(slotRows(keys), Date.now()), format, fitting);
  const unknown = slotsUnknownBecause(keys);
  return [
    ...slotLines(slotRows(keys), fitting),
    ...(unknown === null ? [] : noteLines(' ! ', `This is the last reported state: ${unknown}.`, fitting, 'red')),
    ...consumerLines(consumersIn(keys), fitting),
    ...lostLines(keys, fitting),
    ...lostTableSyncs(keys).flatMap(({ found }) =>
      noteLines(' ! ', `${found}. Run slotkeeper status for the fix.`, fitting, 'red'),
    ),
    ...templateLines(templateRows(keys), fitting),
    ...gateLines(keys, fitting),
  ];
}

/** What `slots --json` prints. */
export function slotsDocument(keys: ClusterKeys, nowWallMs = Date.now()): Readonly<Record<string, unknown>> {
  return {
    slots: slotRows(keys).map(({ drill, ...row }) => ({
      ...row,
      drill: drill === undefined ? null : drillToJson(drill, nowWallMs),
    })),
    templates: templateRows(keys).map(templateToJson),
    consumers: consumersIn(keys).map(consumerToJson),
    gate: gateToJson(keys),
    lost: lostToJson(keys),
  };
}

const methodWords: Readonly<Record<Method, string>> = {
  file_copy: 'file copy',
  template: 'template',
  native: 'native',
};

export function slotLines(rows: readonly SlotRow[], fitting: Fitting, nowWallMs = Date.now()): readonly string[] {
  if (rows.length === 0) return ['No slots are followed. Declare one: slotkeeper edit-config --help'];
  return tableLines(slotTable(rows, nowWallMs), fitting);
}

function slotTable(rows: readonly SlotRow[], nowWallMs: number): Table {
  // The last column, so that the others keep their places for scripts.
  const hasDrills = rows.some(({ drill }) => drill !== undefined);
  return {
    title: null,
    columns: [
      left('Slot'),
      left('Type'),
      left('Member'),
      left('Verdict'),
      left('Method'),
      right('Position'),
      right('Lag in bytes'),
      left('Reason'),
      ...(hasDrills ? [left('Last drill')] : []),
    ],
    rows: rows.map((row) => [
      row.slot,
      row.type ?? '',
      row.member,
      { text: wordsFor(row.verdict), colour: verdictColours[row.verdict] },
      row.method === null ? '' : methodWords[row.method],
      row.position === null ? '' : formatLsn(row.position),
      row.lag_bytes ?? '',
      row.reason,
      ...(hasDrills ? [row.drill === undefined ? '' : describeDrill(row.drill, nowWallMs)] : []),
    ]),
  };
}

/** The followed slots that are gone from the primary, each with the range of WAL that its consumer cannot get any more. */
export function lostLines(keys: ClusterKeys, fitting: Fitting): readonly string[] {
  const recorded = (keys.slotHistory?.value ?? []).flatMap(({ gaps }) => gaps);
  return [...(keys.status?.value?.extras?.lost ?? [])].flatMap(([slot, { from, why }]) => {
    const to = recorded.find((gap) => gap.slot === slot && gap.from === from)?.to ?? null;
    const words = `${slot} is lost: changes from ${describeRange({ from, to })} (${why})`;
    const advice = `Run ${shell`slotkeeper recreate-slot ${slot}`.text}, then take a new snapshot for its consumer.`;
    return [...noteLines(' ! ', words, fitting, 'red'), ...noteLines('   ', advice, fitting)];
  });
}

/** One line for each standby that has template slots. */
export function templateLines(rows: readonly TemplateRow[], fitting: Fitting): readonly string[] {
  const members = [...new Set(rows.map(({ member }) => member))];
  return members.flatMap((name) => {
    const own = rows.filter(({ member }) => member === name);
    return noteLines(' ', `Templates for new slots on ${name}: ${own.map(describeTemplate).join(', ')}`, fitting);
  });
}

function describeTemplate({ database, position, lagBytes }: TemplateRow): string {
  const lag = lagBytes === null ? '' : ` (${lagBytes} bytes behind)`;
  return `${database} at ${formatLsn(position)}${lag}`;
}

export function gateLines(keys: ClusterKeys, fitting: Fitting): readonly string[] {
  const gate = currentStatus(keys)?.extras?.gate ?? null;
  const isAskedInVain = gate !== null && gate.enforcedBy === null;
  const words = `Gate: ${describeGate(keys)}`;
  return isAskedInVain ? noteLines(' ! ', words, fitting, 'red') : noteLines(' ', words, fitting);
}

function wordsFor(verdict: SlotRow['verdict']): string {
  return verdict === 'primary' || verdict === 'unknown' ? verdict : verdictWords[verdict];
}

/** The table of consumers. It has the column for `max_slot_wal_keep_size` only where that limit is set. */
export function consumerLines(consumers: readonly Consumer[], fitting: Fitting): readonly string[] {
  if (consumers.length === 0) return [];
  const isLimited = consumers.some(({ safeBytes }) => safeBytes !== null);
  const columns = [left('Slot'), left('Connected'), left('Since (UTC)'), right('Lag'), left('Client')];
  const rows = consumers.map((consumer): readonly Cell[] => [
    consumer.slot,
    consumer.isConnected ? { text: 'yes', colour: 'green' } : { text: 'no', colour: 'yellow' },
    sinceText(consumer),
    consumer.lagBytes === null ? '' : sizeText(consumer.lagBytes),
    clientText(consumer),
    ...(isLimited ? [invalidationCell(consumer)] : []),
  ]);
  return tableLines(
    { title: 'Consumers', columns: isLimited ? [...columns, left('Invalidation')] : columns, rows },
    fitting,
  );
}

function sinceText({ sinceWallMs, isSinceExact }: Consumer): string {
  const time = new Date(sinceWallMs).toISOString().slice(0, 19).replace('T', ' ');
  return isSinceExact ? time : `${time} or earlier`;
}

function invalidationCell(consumer: Consumer): Cell {
  const text = invalidationText(consumer) ?? '';
  return isNearInvalidation(consumer) ? { text, colour: 'red' } : text;
}
