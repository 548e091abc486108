// The lines of the table and of the chart.

import type { AnyContenderName } from './contenders.ts';
import type { AgentFigure, Figure, Result } from './results.ts';
import {
  eventRows,
  idleContenders,
  idleRow,
  lateSlotContenders,
  slotContenders,
  slotCountsIn,
  slotRow,
  type EventRow,
} from './rows.ts';

export interface Line {
  readonly title: string;
  readonly figure: Figure;
  /** The results of these rows are pooled. */
  readonly rows: readonly string[];
  /** For whom the figure exists. */
  readonly contenders: readonly AnyContenderName[];
  /** Overrides that of its section. */
  readonly kind?: Section['kind'];
}

export interface Section {
  readonly title: string;
  /** `measure` and `count` show the median and the range, `total` the sum of all runs, `answer` yes or no. */
  readonly kind: 'measure' | 'count' | 'total' | 'answer';
  readonly isCharted: boolean;
  readonly lines: readonly Line[];
}

const hasAgent = (name: AnyContenderName): boolean => name !== 'native';
const withAgent = (line: Line): Line => ({ ...line, contenders: line.contenders.filter(hasAgent) });

function eventLine(figure: Figure, title: string, rows: readonly EventRow[]): Line {
  const all = rows.flatMap((row) => row.contenders);
  return { title, figure, rows: rows.map(({ name }) => name), contenders: [...new Set(all)] };
}

function idleLines(ending: '' | 'Late'): Line[] {
  const line = (figure: AgentFigure, title: string): Line => ({
    title,
    figure: `${figure}${ending}`,
    rows: [idleRow],
    contenders: idleContenders,
  });
  return [
    line('leaderAgentCpu', "CPU of the leader's agent, s per minute"),
    line('standbyAgentCpu', "CPU of the standby's agent, s per minute"),
    line('pss', 'PSS of the larger agent, MiB'),
    line('consulWrites', 'Consul writes per minute'),
  ];
}

export function sectionsOf(results: readonly Result[]): Section[] {
  const ran = results.map(({ row }) => row);
  const perEvent = (figure: Figure): Line[] => eventRows.map((row) => eventLine(figure, row.title, [row]));
  const named = (name: string): EventRow[] => eventRows.filter((row) => row.name === name);
  const perCount = (figure: Figure): Line[] =>
    slotCountsIn(ran).map((slots) => ({
      title: `${slots.toLocaleString('en-US')} ${slots === 1 ? 'slot' : 'slots'}`,
      figure,
      rows: [slotRow(slots)],
      contenders: slotContenders,
    }));
  const charted = (title: string, lines: Line[], kind: Section['kind'] = 'measure'): Section => ({
    ...{ title, kind, lines },
    isCharted: true,
  });
  const listed = (...args: Parameters<typeof charted>): Section => ({ ...charted(...args), isCharted: false });
  const lateResults = results.filter(({ lateMinutes }) => lateMinutes !== undefined);
  const minutes = [...new Set(lateResults.map(({ lateMinutes }) => lateMinutes))].join(' or ');
  const later = `after ${minutes} ${minutes === '1' ? 'minute' : 'minutes'}`;
  const late = (lines: readonly Line[]): Line[] =>
    lines.filter(({ rows }) => lateResults.some(({ row }) => rows.includes(row)));
  const latePerCount = (figure: AgentFigure): Line[] =>
    late(perCount(`${figure}Late`)).map((line) => ({ ...line, contenders: lateSlotContenders }));
  const sections = [
    charted('Time without writes, s', perEvent('withoutWrites').map(withAgent)),
    listed("Consul's election within that time, s", [
      eventLine('election', 'dead host that also led Consul', named('dead-host-and-consul-leader')),
    ]),
    charted('Until the old primary streams again, s', [eventLine('rejoin', 'switchover', named('switchover'))]),
    listed('Rows repeated at the consumer', perEvent('repeated'), 'count'),
    listed('Rows missing at the consumer', perEvent('missing'), 'total'),
    listed(
      'Other harm',
      [
        eventLine('lost', 'acknowledged rows lost, all events', eventRows),
        withAgent(eventLine('twoPrimaries', 'two writable primaries, all events', eventRows)),
        eventLine('failovers', "primary stopped, Consul's leader lost", named('consul-leader')),
      ],
      'total',
    ),
    charted('Slot lag, s', perCount('lag')),
    charted('Time to protect a new slot, s', perCount('newSlot')),
    listed('Time to copy all slots, s', perCount('setup')),
    charted('CPU of both agents after the start, s per minute', perCount('agentsCpu').map(withAgent)),
    charted(`CPU of both agents ${later}, s per minute`, latePerCount('agentsCpu')),
    charted('CPU of the standby server, s per minute', perCount('standbyCpu')),
    listed('CPU of the primary server without the workload, s per minute', perCount('primaryCpu')),
    charted('PSS of the larger agent after the start, MiB', perCount('pss').map(withAgent)),
    listed(`PSS of the larger agent ${later}, MiB`, latePerCount('pss')),
    charted('Consul writes per minute', perCount('consulWrites').map(withAgent)),
    listed('Idle cluster after the start', idleLines('')),
    listed(`Idle cluster ${later}`, late(idleLines('Late'))),
  ];
  return withResults(sections, results);
}

/** Only the lines whose rows have results, and only sections with lines. */
export function withResults(sections: readonly Section[], results: readonly Result[]): Section[] {
  const ran = results.map(({ row }) => row);
  return sections
    .map((section) => ({
      ...section,
      lines: section.lines.filter(({ rows }) => rows.some((row) => ran.includes(row))),
    }))
    .filter(({ lines }) => lines.length > 0);
}

export function resultsOf(results: readonly Result[], { rows }: Line, contender: AnyContenderName): Result[] {
  return results.filter((one) => one.contender === contender && rows.includes(one.row));
}
