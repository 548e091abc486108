import { sizeText } from '../../base/size.ts';
import { listed } from '../../base/listed.ts';
import { verdictWords } from '../../domain/check.ts';
import type { ClusterKeys, SlotHistoryEntry } from '../../domain/cluster.ts';
import { sentenceOf } from '../../domain/reason.ts';
import type { SlotVerdict } from '../../domain/slot.ts';
import { unknownSlots, unverifiedText } from '../unverified.ts';
import { timeOf } from './figures.ts';
import { failoversOf, leaderBefore, type Failover } from '../failovers.ts';
import { type DatedDrop, describeDrop, dropsOf, mayHaveDiscarded } from '../slot-drops.ts';
import { formerSiteText } from '../words/slots.ts';
import { html, type Html } from './html.ts';

const mostDrops = 8;

export function failoversSection(keys: ClusterKeys | null): Html {
  const failovers = keys === null ? [] : failoversOf(keys);
  const drops = keys === null ? [] : dropsOf(keys).slice(-mostDrops).toReversed();
  if (failovers.length + drops.length === 0) return html`<p class="quiet">None is known.</p>`;
  return html`<ol class="failovers">
    ${failovers.map((failover) => failoverItem(failover, leaderBefore(failover, failovers)))} ${drops.map(dropItem)}
  </ol>`;
}

function dropItem(drop: DatedDrop): Html {
  return html`<li class="${mayHaveDiscarded(drop) ? 'bad' : 'good'}">
    <p>${timeOf(drop.timestamp)} <strong>${drop.leader}</strong>: ${describeDrop(drop)}</p>
  </li>`;
}

function failoverItem({ timeline, isPromotion, leader, timestamp, slots }: Failover, former: string | null): Html {
  const isHarmless = slots === null || (slots.gaps.length === 0 && (slots.undone ?? []).length === 0);
  const tookOver = former === null || former === leader ? 'took over' : html`took over from ${former}`;
  return html`<li class="${isHarmless ? 'good' : 'bad'}">
    <p>
      ${timeOf(timestamp)} <strong>${leader ?? 'somebody'}</strong> ${isPromotion ? tookOver : 'lost changes'}
      <small>timeline ${timeline}</small>
    </p>
    ${slots === null ? null : fatesOf(slots)}
    ${slots?.unverified === undefined || unknownSlots(slots).size === 0 ? null : html`<p class="quiet">Unknown: ${unverifiedText(slots.unverified)}.</p>`}
    ${slots?.formerSite === undefined ? null : html`<p class="quiet">${formerSiteText(slots.formerSite)}.</p>`}
  </li>`;
}

/** If there are more slots, only their number is shown. */
const mostNames = 5;

/** What it did to each slot; those that were not affected are listed together. */
function fatesOf({ slots, gaps, undone = [] }: SlotHistoryEntry): Html {
  const hurt = new Set([...gaps, ...undone].map(({ slot }) => slot));
  const others = slots.filter(({ slot, type }) => type === 'logical' && !hurt.has(slot));
  const fine = others.filter(({ verdict }) => verdict.kind === 'ready').map(({ slot }) => slot);
  const sizeOf = (from: bigint, to: bigint | null): string =>
    to === null || to < from ? 'all from its last position on' : sizeText(Number(to - from));
  const fates = [
    ...gaps.map(({ slot, from, to, why }) => ({ look: 'bad', slot, what: `lost ${sizeOf(from, to)}: ${why}` })),
    ...undone.map(({ slot, from, to }) => ({
      ...{ look: 'poor', slot, what: `has read ${sizeOf(from, to)} that the new primary never had` },
    })),
    ...others
      .filter(({ verdict }) => verdict.kind !== 'ready')
      .map((slot) => ({
        ...{ look: 'poor', slot: slot.slot, what: verdictText(slot) },
      })),
  ];
  const all = fates.length === 0 && fine.length > 1 ? `all ${fine.length} slots` : `${fine.length} slots`;
  return html`<ul class="fates">
    ${fates.map(({ look, slot, what }) => html`<li class="${look}"><strong>${slot}</strong> ${what}</li>`)}
    ${fine.length === 0 ? null : html`<li>${fine.length > mostNames ? all : listed(fine)} went on</li>`}
  </ul>`;
}

function verdictText({ verdict }: SlotVerdict): string {
  return verdict.kind === 'ready' ? 'went on' : `was ${verdictWords[verdict.kind]}: ${sentenceOf(verdict.reason)}`;
}
