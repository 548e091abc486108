// The lines of the table of a busy primary.

import type { Figure, Result } from '../results.ts';
import { type Line, type Section, withResults } from '../sections.ts';
import { type BusyContenderName, busyContenderNames, busyContenders } from './contenders.ts';
import { type BusyKind, busyRow, type Load, loadOf, type Phase, type PhaseMeasure, phaseNames } from './rows.ts';

const everyone: readonly BusyContenderName[] = busyContenderNames;
const withAgent = everyone.filter((name) => busyContenders[name].keeper !== 'native');
const withHealth = withAgent.filter((name) => busyContenders[name].keeper !== 'patroni');

const phaseTitles: Readonly<Record<Phase, string>> = {
  steady: 'steady',
  open: 'one transaction stays open',
  after: 'after its commit',
};

const phaseLines: readonly (readonly [string, PhaseMeasure, readonly BusyContenderName[]])[] = [
  ["standby's CPU without replay, s per minute", 'Cpu', everyone],
  ['of that, the server', 'ServerCpu', everyone],
  ['of that, the agent', 'AgentCpu', withAgent],
  ['MB read per MB of WAL', 'Read', everyone],
  ['lag of the slowest copy, s', 'Lag', everyone],
  ['samples with a health other than OK, %', 'NotGreen', withHealth],
  ['replay lag, MB', 'ReplayLag', everyone],
  ['WAL written, MB per second', 'WalRate', everyone],
];

const eventLines: readonly (readonly [string, Figure, Section['kind']])[] = [
  ['time without writes, s', 'withoutWrites', 'measure'],
  ['rows repeated at the worst consumer', 'repeated', 'count'],
  ['rows missing at the worst consumer', 'missing', 'total'],
  ['then until every consumer has its slot, s', 'slotWait', 'measure'],
  ['then until every consumer has a new row, s', 'resumed', 'measure'],
];

export function busySections(results: readonly Result[]): Section[] {
  const sections = loadsIn(results).flatMap((load) => [
    ...phaseNames.map((phase) => phaseSection(load, phase)),
    eventSection(load, 'busy-failover', 'failover'),
    eventSection(load, 'busy-switchover', 'switchover'),
  ]);
  return withResults(sections, results);
}

function loadsIn(results: readonly Result[]): Load[] {
  const loads = results.flatMap(({ row }) => loadOf(row) ?? []);
  const distinct = new Map(loads.map((load) => [titleOf(load), load]));
  const rateOf = ({ walRate }: Load): number => (walRate === 0 ? Number.MAX_SAFE_INTEGER : walRate);
  return [...distinct.values()].sort((a, b) => rateOf(a) - rateOf(b) || a.slots - b.slots);
}

function titleOf({ slots, walRate }: Load): string {
  return `${slots} ${slots === 1 ? 'slot' : 'slots'}, ${walRate === 0 ? 'unthrottled' : `${walRate} MB/s`}`;
}

function phaseSection(load: Load, phase: Phase): Section {
  const kinds: readonly BusyKind[] = phase === 'steady' ? ['busy', 'busy-steady'] : ['busy'];
  const rows = kinds.map((kind) => busyRow(kind, load));
  const lines = phaseLines.map(([title, measure, contenders]): Line => ({
    title,
    figure: `${phase}${measure}`,
    rows,
    contenders,
    ...(measure === 'NotGreen' ? { kind: 'count' } : {}),
  }));
  return { title: `${titleOf(load)}: ${phaseTitles[phase]}`, kind: 'measure', isCharted: false, lines };
}

function eventSection(load: Load, row: BusyKind, name: string): Section {
  const rows = [busyRow(row, load)];
  const lines = eventLines.map(([title, figure, kind]): Line => ({ title, figure, kind, rows, contenders: everyone }));
  return { title: `${titleOf(load)}: ${name}`, kind: 'measure', isCharted: false, lines };
}
