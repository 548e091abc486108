import { sizeText } from '../../base/size.ts';
import { currentStatus } from '../../cluster/members.ts';
import { outlookOf } from '../../cluster/outlook.ts';
import type { SlotOutlook } from '../../cluster/slot-outlook.ts';
import { membersInTable, type SlotCell, slotTableOf } from '../../cluster/slot-table.ts';
import { verdictWords } from '../../domain/check.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { Advice } from '../../domain/hints/hint.ts';
import type { LastDrill } from '../../domain/last-drill.ts';
import { codeOf, sentenceOf, type Reason } from '../../domain/reason.ts';
import type { VerdictKind } from '../../domain/slot.ts';
import { consumersIn, isNearInvalidation } from '../../cluster/consumers.ts';
import { describeDrill } from '../summaries/drills.ts';
import { describeGate, slotsUnknownBecause } from '../summaries/explain.ts';
import { consumerColumns } from './consumers.ts';
import { html, idOf, type Html } from './html.ts';
import { entryOn, remedy } from './runbook.ts';
import { retainedBySlot, type Shown } from './seen.ts';

/** One slot on one member, as the matrix shows it. */
interface Cell {
  readonly member: string;
  /** `primary`: the slot that the others follow. `unknown`: the member does not report it. `away`: the member cannot report it. */
  readonly kind: VerdictKind | 'primary' | 'unknown' | 'away';
  readonly reason: Reason | null;
  readonly fix: Advice | null;
  readonly lagBytes: number | null;
  readonly drill?: LastDrill;
}

interface Row {
  readonly slot: string;
  readonly cells: readonly Cell[];
}

const severity: Readonly<Record<Cell['kind'], number>> = {
  lost: 4,
  unprotected: 3,
  not_ready: 2,
  ahead: 2,
  unknown: 1,
  away: 1,
  orphan: 1,
  ready: 0,
  primary: 0,
};

/** Every logical slot with its state on each member, the worst first. */
export function matrixOf({ consul: { keys }, self, verdicts }: Shown['seen']): readonly Row[] {
  if (keys === null) return [];
  const { leader, standbys } = outlookOf(keys);
  const outlooks = new Map(
    standbys.map(({ member, slots }) => [member, new Map(slots.map((outlook) => [outlook.slot, outlook]))]),
  );
  const rows = slotTableOf(keys, { member: self.name, verdicts })
    .filter(({ type }) => type === 'logical')
    .map(({ slot, cells }): Row => ({
      slot,
      cells: cells.map((cell) => cellOf(cell, leader, outlooks.get(cell.member)?.get(slot))),
    }));
  const worst = ({ cells }: Row): number => Math.max(0, ...cells.map(({ kind }) => severity[kind]));
  return rows.toSorted((a, b) => worst(b) - worst(a));
}

function cellOf({ member, found, away, lagBytes }: SlotCell, leader: string | null, expected?: SlotOutlook): Cell {
  const known = { member, lagBytes, fix: expected?.fix ?? null };
  if (away !== null) return { ...known, kind: 'away', reason: { code: 'told', as: null, text: away } };
  if (found === null)
    return { ...known, kind: expected === undefined ? 'away' : 'unknown', reason: expected?.reason ?? null };
  const { verdict, drill } = found;
  const kind = member === leader && verdict.kind === 'ready' ? 'primary' : verdict.kind;
  const reason = verdict.kind === 'ready' ? null : verdict.reason;
  return { ...known, kind, reason, ...(drill === undefined ? {} : { drill }) };
}

/** A copy shows its lag if it is further behind than this. */
const muchBytes = 16 * 1_024 * 1_024;

export function slotsSection({ seen }: Shown): Html {
  const { keys, contact } = seen.consul;
  const isCurrent = contact.kind === 'good';
  const unknown = isCurrent ? slotsUnknownBecause(keys) : 'Consul does not answer';
  const rows = matrixOf(seen);
  const notice = unknown === null ? null : html`<p class="trouble">This is the last reported state: ${unknown}.</p>`;
  if (keys === null || rows.length === 0)
    return html`${notice}
      <p class="quiet">${unknown === null ? 'There are no logical slots.' : 'No logical slots are known.'}</p>`;
  const leader = isCurrent ? leaderName(keys) : null;
  const members = membersInTable(keys, { member: seen.self.name, verdicts: seen.verdicts });
  const reported = isCurrent ? consumersIn(keys) : [];
  const [columns, retained] = [consumerColumns(reported), retainedBySlot(keys)];
  const consumers = new Map(reported.map((consumer) => [consumer.slot, consumer]));
  const urgent = new Set(reported.filter(isNearInvalidation).map(({ slot }) => slot));
  const sorted = rows.toSorted((a, b) => Number(urgent.has(b.slot)) - Number(urgent.has(a.slot)));
  // On a phone each row is a card, in which a cell shows its `data-label`.
  const rowOf = ({ slot, cells }: Row): Html => {
    const described = keys.status?.value?.extras?.logical.get(slot);
    const bytes = retained.get(slot);
    return html`<tr id="${idOf('slot', slot)}">
      <th scope="row">
        ${slot} <small>${described === undefined ? null : `${described.database} · ${described.plugin}`}</small>
      </th>
      ${members.map((name) => {
        const cell = cells.find(({ member }) => member === name);
        return html`<td data-label="${name}">
          ${cell === undefined ? null : [cellButton(slot, cell, isCurrent), drillNote(cell, seen.nowWallMs)]}
        </td>`;
      })}
      ${columns.map(
        ({ label, isWide, cell }) =>
          html`<td data-label="${label}" class="${isWide ? 'wide' : 'narrow'}">${cell(consumers.get(slot))}</td>`,
      )}
      <td data-label="Retained WAL" class="narrow">${bytes === undefined ? 'unknown' : sizeText(bytes)}</td>
    </tr>`;
  };
  return html`${notice}
    <div class="scroll" tabindex="0" role="region" aria-label="Slot table">
      <table class="matrix ${unknown === null ? 'now' : 'past'}">
        <thead>
          <tr>
            <th scope="col">Slot</th>
            ${members.map(
              (name) => html`<th scope="col">${name}${name === leader ? html` <small>leader</small>` : null}</th>`,
            )}
            ${columns.map(({ label }) => html`<th scope="col">${label}</th>`)}
            <th scope="col">Retained WAL</th>
          </tr>
        </thead>
        <tbody>
          ${sorted.map(rowOf)}
        </tbody>
      </table>
    </div>
    ${rows.flatMap(({ slot, cells }) => cells.map((cell) => cellCard(slot, cell)))}
    ${currentStatus(keys)?.extras?.gate == null ? null : html`<p class="quiet">Gate: ${describeGate(keys)}.</p>`}`;
}

const words: Readonly<Record<Cell['kind'], string>> = {
  ...verdictWords,
  ahead: 'ahead',
  orphan: 'not followed',
  primary: 'primary',
  unknown: 'missing',
  away: 'unknown',
};

const looks: Readonly<Record<Cell['kind'], string>> = {
  ...{
    ready: 'good',
    primary: 'home',
    unknown: 'poor',
    away: 'poor',
    orphan: 'poor',
    not_ready: 'poor',
    ahead: 'poor',
  },
  ...{ unprotected: 'bad', lost: 'bad' },
};

/** A verdict with details is a button that shows them in its card. */
function cellButton(slot: string, cell: Cell, isCurrent: boolean): Html {
  const { kind, reason, member, lagBytes } = cell;
  if (kind === 'primary' && !isCurrent) return html`<span class="verdict home">was primary</span>`;
  const behind = lagBytes !== null && lagBytes > muchBytes ? html` <small>${sizeText(lagBytes)} behind</small>` : null;
  if (reason === null) return html`<span class="verdict ${looks[kind]}">${words[kind]}${behind}</span>`;
  return html`<button type="button" class="verdict ${looks[kind]}" popovertarget="${idOf('cell', slot, member)}">
    ${words[kind]}${behind}
  </button>`;
}

function drillNote({ drill }: Cell, nowWallMs: number): Html | null {
  return drill === undefined ? null : html` <small class="drill">Drill: ${describeDrill(drill, nowWallMs)}</small>`;
}

function cellCard(slot: string, { member, kind, reason, fix }: Cell): Html | null {
  if (reason === null) return null;
  const code = codeOf(reason);
  return html`<div popover class="card" id="${idOf('cell', slot, member)}">
    <h3>${slot} on ${member}: ${words[kind]}</h3>
    <p class="reason">${sentenceOf(reason)}</p>
    ${remedy(fix)} ${code === null ? null : entryOn(code)}
  </div>`;
}
