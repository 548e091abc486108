import { withEachLossOnce } from '../../cluster/each-loss-once.ts';
import { type SaidVerdict, saidVerdict, verdictWords } from '../../domain/check.ts';
import type { SlotHistoryEntry } from '../../domain/cluster.ts';
import { isProved } from '../../domain/loss.ts';
import { formatLsn } from '../../domain/lsn.ts';
import type { Gap, Undone } from '../../domain/slot.ts';
import type { SlotDrop } from '../../domain/slot-drop.ts';
import { mayHaveDiscarded } from '../../report/summaries/slot-drops.ts';
import { possibleGaps, unverifiedText } from '../../report/summaries/unverified.ts';
import { formerSiteText } from '../../report/words/slots.ts';
import { verdictColours } from './slot-rows.ts';
import { type Cell, type Fitting, left, right, type Table, tableLines } from '../terminal/table.ts';

/** `slotkeeper slots --history`: for each promotion the state of each slot on the new primary, and the changes that were lost. */
export function slotHistoryLines(entries: readonly SlotHistoryEntry[], fitting: Fitting): readonly string[] {
  const table = slotHistoryTable(entries);
  if (table.rows.length === 0) return ['No promotion has been recorded.'];
  const sites = entries.flatMap(({ formerSite, timeline }) =>
    formerSite === undefined ? [] : [`Timeline ${timeline}: ${formerSiteText(formerSite)}.`],
  );
  return [...tableLines(table, fitting), ...sites];
}

export function slotHistoryTable(entries: readonly SlotHistoryEntry[]): Table {
  return {
    title: null,
    columns: [
      right('TL'),
      left('Timestamp'),
      left('New Leader'),
      left('Slot'),
      left('Verdict'),
      right('Position'),
      left('Lost'),
      left('Reason'),
    ],
    rows: withEachLossOnce(entries).flatMap((entry) => [
      ...slotRows(entry),
      ...(entry.drops ?? []).map((drop) => dropRow(entry, drop)),
    ]),
  };
}

function slotRows(entry: SlotHistoryEntry): readonly (readonly Cell[])[] {
  const possible = new Map(possibleGaps(entry).map((range) => [range.slot, range]));
  return slotNames(entry).map((slot) => rowOf(entry, slot, possible.get(slot)));
}

function dropRow({ timeline, timestamp, leader }: SlotHistoryEntry, drop: SlotDrop): readonly Cell[] {
  const { slot, type, state, from, to, why } = drop;
  const range = from === null ? 'unknown' : describeRange({ from, to });
  // A consumer that drops its own slot has usually finished with it.
  const discarded: Cell =
    state === 'vanished' && from !== null
      ? { text: `possibly ${range}`, colour: 'yellow' }
      : { text: range, colour: 'red' };
  const lost = mayHaveDiscarded(drop) ? discarded : 'nothing';
  const verdict: Cell = { text: state === 'planned' ? 'being dropped' : 'dropped', colour: 'yellow' };
  return [
    timeline,
    timestamp,
    leader,
    slot,
    verdict,
    from === null ? '' : formatLsn(from),
    type === 'logical' ? lost : '',
    why,
  ];
}

function slotNames({ slots, gaps, undone = [], unverified }: SlotHistoryEntry): readonly string[] {
  return [...new Set([...[...slots, ...gaps, ...undone].map(({ slot }) => slot), ...(unverified?.slots ?? [])])].sort();
}

const notThere: SaidVerdict = { kind: 'lost', reason: 'it was not there' };

function rowOf(
  { timeline, timestamp, leader, slots, gaps, undone = [], unverified }: SlotHistoryEntry,
  name: string,
  possibleGap: Undone | undefined,
): readonly Cell[] {
  const found = slots.find(({ slot }) => slot === name);
  const own = gaps.filter(({ slot }) => slot === name);
  // A slot that still exists can have a gap with an end.
  const absent = own.some(({ to }) => to === null) ? notThere : null;
  const verdict = found === undefined ? absent : saidVerdict(found.verdict);
  const vain = undone
    .filter(({ slot }) => slot === name)
    .map(
      (range) => `its consumer has read ${describeRange(range)} from the former primary, which the new primary lacks`,
    );
  const doubt = vain.length === 0 && unverified?.slots.includes(name) === true ? [unverifiedText(unverified)] : [];
  const unread: Cell = doubt.length === 0 ? 'nothing' : { text: 'unknown', colour: 'yellow' };
  if (possibleGap !== undefined)
    doubt.push(
      `its consumer was not seen to resume; if it resumes from there, it also misses ${describeRange(possibleGap)}`,
    );
  const text = possibleGap === undefined ? 'changes already read' : 'changes already read, unknown';
  const withoutGap: Cell = vain.length === 0 ? unread : { text, colour: 'red' };
  const ranges = own.map((gap) => `${isProved(gap) ? '' : 'possibly '}${describeRange(gap)}`);
  const reasons = new Set([
    ...(verdict?.reason === undefined ? [] : [verdict.reason]),
    ...own.map(({ why }) => why),
    ...vain,
    ...doubt,
  ]);
  return [
    timeline,
    timestamp,
    leader,
    name,
    verdict === null ? '' : { text: verdictWords[verdict.kind], colour: verdictColours[verdict.kind] },
    found?.position == null ? '' : formatLsn(found.position),
    own.length === 0 ? withoutGap : { text: ranges.join(', '), colour: own.some(isProved) ? 'red' : 'yellow' },
    [...reasons].join('; '),
  ];
}

/** A range of WAL that a consumer cannot get any more, e.g. `0/10 to 0/3000 (12272 bytes)`. */
export function describeRange({ from, to }: Pick<Gap, 'from' | 'to'>): string {
  if (to === null) return `${formatLsn(from)} to an unknown position`;
  return `${formatLsn(from)} to ${formatLsn(to)}${to < from ? '' : ` (${to - from} bytes)`}`;
}
