import { titled } from '../../base/titled.ts';
import { formatAddress } from '../../config/address.ts';
import { verdictWords } from '../../domain/check.ts';
import type { VerdictKind } from '../../domain/slot.ts';
import type { ClusterSummary, MemberSummary } from './cluster-summary.ts';
import { type Cell, type Column, left, right, type Table, textOf } from '../terminal/table.ts';

/** The members as a person sees them, with their sites where any says one. `isExtended`: with their tags. */
export function memberTable(summary: ClusterSummary, isExtended: boolean): Table {
  const { scope, system_identifier, members, missing_members: missing } = summary;
  const hasSites = members.some(hasSite);
  const withPorts = showPorts([...members, ...missing]);
  const columns = [...(hasSites ? [left('Site')] : []), ...usual, left('Slots'), ...(isExtended ? [left('Tags')] : [])];
  return {
    title: `Cluster: ${scope} (${system_identifier ?? 'uninitialized'})`,
    columns,
    rows: [
      ...members.map((member) => [
        ...(hasSites ? [member.site ?? ''] : []),
        ...cellsOf(member, withPorts),
        slotsCell(member),
        ...(isExtended ? [tagsCell(member.tags)] : []),
      ]),
      ...missing.map((member) => {
        const cells: Readonly<Record<string, Cell>> = {
          Member: member.name,
          Host: hostOf(member, withPorts),
          State: missingCell,
        };
        return columns.map(({ name }) => cells[name] ?? '');
      }),
    ],
  };
}

export const missingCell: Cell = { text: 'missing', colour: 'red' };

/**
 * The members of all clusters, for programs, with patronictl's columns. Some columns are left out if they are empty for
 * all members, unless `isExtended`.
 */
export function memberRecords(summaries: readonly ClusterSummary[], isExtended: boolean): Table {
  const hasSites = summaries.some(({ members }) => members.some(hasSite));
  const all = summaries.flatMap(({ scope, members }) =>
    members.map((member) => ({
      usual: [scope, ...(hasSites ? [member.site ?? ''] : []), ...cellsOf(member, showPorts(members))],
      extra: [
        member.pending_restart ? '*' : '',
        changesIn(member),
        member.scheduled_restart ?? '',
        tagsCell(member.tags),
      ],
      slots: slotsCell(member),
    })),
  );
  const names = ['Pending restart', 'Pending restart reason', 'Scheduled restart', 'Tags'];
  const shown = names.map((_, at) => isExtended || all.some(({ extra }) => textOf(extra[at] ?? '') !== ''));
  return {
    title: null,
    columns: [
      left('Cluster'),
      ...(hasSites ? [left('Site')] : []),
      ...usual,
      ...names.filter((_, at) => shown[at]).map(left),
      left('Slots'),
    ],
    rows: all.map(({ usual: cells, extra, slots }) => [...cells, ...extra.filter((_, at) => shown[at]), slots]),
  };
}

function hasSite({ site }: MemberSummary): boolean {
  return site !== undefined;
}

const usual: readonly Column[] = [...['Member', 'Host', 'Role', 'State'].map(left), ...['TL', 'Lag in MB'].map(right)];

/** `name: old->new, …`, as patronictl writes it. */
export function changesIn({ pending_restart_reason = {} }: MemberSummary): string {
  return Object.entries(pending_restart_reason)
    .map(([name, { old_value, new_value }]) => `${name}: ${old_value}->${new_value}`)
    .join(', ');
}

type Place = Pick<MemberSummary, 'host' | 'port'>;

function hostOf({ host, port }: Place, withPort: boolean): string {
  return host === null ? '' : withPort && port !== null ? formatAddress({ host, port }) : host;
}

/** patronictl shows ports only where they tell something. */
function showPorts(members: readonly Place[]): boolean {
  const hosts = members.flatMap(({ host }) => (host === null ? [] : [host]));
  return new Set(hosts).size < hosts.length || members.some(({ port }) => port !== null && port !== 5432);
}

function cellsOf(member: MemberSummary, withPort: boolean): readonly Cell[] {
  return [
    member.label ?? member.name,
    hostOf(member, withPort),
    member.role.split('_').map(titled).join(' '),
    member.state,
    member.timeline ?? '',
    lagCell(member),
  ];
}

/** In MB, as patronictl has it. */
export function lagCell({ lag }: MemberSummary): Cell {
  return lag === undefined ? '' : lag === 'unknown' ? lag : Math.round(lag / 1024 / 1024);
}

const worstFirst: readonly VerdictKind[] = ['lost', 'unprotected', 'not_ready', 'ahead', 'orphan', 'ready'];

/** The logical slots, and the physical ones that are not ready. */
function slotsCell({ slots, logical_slots }: MemberSummary): Cell {
  const counts = worstFirst.flatMap((kind) => {
    const logical = logical_slots[kind] ?? 0;
    const physical = kind === 'ready' ? 0 : (slots[kind] ?? 0) - logical;
    return [
      ...(logical === 0 ? [] : [`${logical} ${verdictWords[kind]}`]),
      ...(physical === 0 ? [] : [`${physical} physical ${verdictWords[kind]}`]),
    ];
  });
  if (counts.length === 0) return '';
  const colour =
    slots.lost !== undefined ? 'red' : counts.length > 1 || logical_slots.ready === undefined ? 'yellow' : 'green';
  return { text: counts.join(', '), colour };
}

function tagsCell(tags: MemberSummary['tags']): Cell {
  const text = Object.entries(tags).map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  return text.length === 0 ? '' : { text: text.join(', '), value: tags };
}
