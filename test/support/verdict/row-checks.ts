import { isProved } from '../../../src/domain/loss.ts';
import { formatLsn } from '../../../src/domain/lsn.ts';
import type { Gap } from '../../../src/domain/slot.ts';
import type { AcknowledgedRow, Allowance, ConsumerEvidence, Evidence } from './evidence.ts';
import { failed, notChecked, passed, worstOf, type Finding } from './finding.ts';

interface Delivery extends ConsumerEvidence {
  /** The rows that the consumer must receive. */
  readonly due: readonly AcknowledgedRow[];
  readonly missing: readonly AcknowledgedRow[];
  /** The acknowledged rows that it has received and that the final primary lacks. */
  readonly rolledBack: readonly AcknowledgedRow[];
}

const noHistory = 'slot_history was not read';

export function checkRowsKept({ tables = [] }: Evidence, { lostRows = 0 }: Allowance): Finding {
  const total = tables.reduce((sum, { acknowledged }) => sum + acknowledged.length, 0);
  if (total === 0) return notChecked('no acknowledged row was compared with a primary');
  const lost = tables.flatMap(({ acknowledged, kept }) => acknowledged.filter(({ id }) => !kept.has(id)));
  const detail = `${lost.length} of ${total} acknowledged rows lost`;
  return lost.length > lostRows ? failed(`${detail}: ${listed(lost)}`) : passed(detail);
}

export function checkMissesRecorded(evidence: Evidence): Finding {
  const parts = deliveriesOf(evidence).map(({ slot, due, missing }): Finding => {
    if (due.length === 0) return notChecked(`no row was written for ${slot}`);
    if (missing.length === 0) return passed(`${slot} delivered all ${due.length} rows`);
    const gaps = evidence.gaps?.filter((gap) => gap.slot === slot);
    if (gaps === undefined) return failed(`${slot} misses ${listed(missing)}, and ${noHistory}`);
    const outside = missing.filter((row) => !gaps.some((gap) => mayLieIn(row, gap)));
    if (outside.length > 0)
      return failed(`${slot} misses ${outside.length} rows outside any recorded gap: ${listed(outside)}`);
    return missing.some(({ commit }) => commit === undefined)
      ? notChecked(`${slot} has a gap, but the positions of its missing rows are unknown`)
      : passed(`${slot} misses ${missing.length} rows, all in recorded gaps`);
  });
  return worstOf(parts, 'no consumer was observed');
}

export function checkNoFalseGap(evidence: Evidence, { gapsIn }: Allowance): Finding {
  if (evidence.gaps === undefined) return notChecked(noHistory);
  if (evidence.gaps.length === 0) return passed('no gap is recorded');
  const deliveries = deliveriesOf(evidence);
  const parts = evidence.gaps.map((gap): Finding => {
    const end = gap.to === null ? '' : ` to ${formatLsn(gap.to)}`;
    const name = `the gap of ${gap.slot} from ${formatLsn(gap.from)}${end} (${gap.why})`;
    if (gapsIn?.includes(gap.slot) === false) return failed(`${name} has no cause in the scenario`);
    const own = deliveries.filter(({ slot }) => slot === gap.slot);
    // A gap begins at the last position that was published, so it may also contain rows that were delivered.
    const missing = own.flatMap((delivery) => delivery.missing).filter((row) => mayLieIn(row, gap));
    if (missing.some(({ commit }) => commit !== undefined)) return passed(`${name} contains missing rows`);
    const hasWrite = hasWitnessedWrite(evidence, gap);
    // A bounded gap that is unproved claims only that something was committed in its range.
    if (hasWrite && !isProved(gap)) return passed(`${name} is unproved, and contains a commit`);
    const isDelivered = ({ due, lastRow }: Delivery): boolean =>
      lastRow === undefined && (hasWrite || due.some((row) => liesIn(row, gap)));
    return missing.length === 0 && own.some(isDelivered)
      ? failed(`the consumer received every row in ${name}`)
      : notChecked(`no row of a consumer is known to lie in ${name}`);
  });
  return worstOf(parts, noHistory);
}

export function checkUndoneRecorded(evidence: Evidence): Finding {
  const parts = deliveriesOf(evidence).map(({ slot, received, rolledBack }): Finding => {
    if (received.size === 0) return notChecked(`${slot} delivered nothing`);
    const detail = `${slot} delivered ${rolledBack.length} rows that the primary lacks`;
    if (rolledBack.length === 0) return passed(detail);
    if (evidence.unverified?.includes(slot) === true) return passed(`${detail}, recorded as unverified`);
    if (evidence.undone === undefined) return notChecked(`${detail}; not compared with slot_history`);
    return evidence.undone.some((range) => range.slot === slot)
      ? passed(`${detail}, as recorded`)
      : failed(`${detail}, and slot_history does not record it: ${listed(rolledBack)}`);
  });
  return worstOf(parts, 'no consumer was observed');
}

function deliveriesOf({ tables = [] }: Evidence): readonly Delivery[] {
  return tables.flatMap(({ acknowledged, kept, consumers }) => {
    const known = new Map(acknowledged.map((row) => [row.id, row]));
    const last = acknowledged.reduce((most, { id }) => Math.max(most, id), -Infinity);
    // A row that was committed without an acknowledgement is due too. Rows after the last acknowledged one may be in transit.
    const rows = [...kept].filter((id) => id <= last).map((id) => known.get(id) ?? { id });
    return consumers.map((consumer): Delivery => {
      const { received, firstRow = -Infinity, lastRow = Infinity } = consumer;
      const due = rows.filter(({ id }) => id >= firstRow && id <= lastRow);
      const rolledBack = acknowledged.filter(({ id }) => received.has(id) && !kept.has(id));
      return { ...consumer, due, missing: due.filter(({ id }) => !received.has(id)), rolledBack };
    });
  });
}

function hasWitnessedWrite({ runs = [] }: Evidence, { from, to }: Gap): boolean {
  return to !== null && runs.some(({ firstWrite }) => firstWrite !== undefined && firstWrite > from && firstWrite < to);
}

function mayLieIn({ commit }: AcknowledgedRow, gap: Gap): boolean {
  if (commit === undefined) return true;
  return (commit.to === null || commit.to > gap.from) && (gap.to === null || commit.from < gap.to);
}

function liesIn({ commit }: AcknowledgedRow, gap: Gap): boolean {
  if (commit === undefined || commit.from < gap.from) return false;
  return gap.to === null || (commit.to !== null && commit.to <= gap.to);
}

function listed(rows: readonly AcknowledgedRow[]): string {
  return [...rows.slice(0, 10).map(({ id }) => String(id)), ...(rows.length > 10 ? ['…'] : [])].join(', ');
}
