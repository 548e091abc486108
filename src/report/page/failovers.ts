import type { ClusterKeys, SlotHistoryEntry } from '../../domain/cluster.ts';
import { causeText, changeText, groupedEffects } from '../summaries/failover-words.ts';
import { unknownSlots, unverifiedText } from '../summaries/unverified.ts';
import { timeOf } from './figures.ts';
import { failoversOf, type Failover } from '../summaries/failovers.ts';
import { type DatedDrop, describeDrop, dropsOf, mayHaveDiscarded } from '../summaries/slot-drops.ts';
import { formerSiteText } from '../words/slots.ts';
import { html, type Html } from './html.ts';

const mostFailovers = 8;
const mostDrops = 8;

export function failoversSection(keys: ClusterKeys | null): Html {
  const failovers = keys === null ? [] : failoversOf(keys).slice(0, mostFailovers);
  const drops = keys === null ? [] : dropsOf(keys).slice(-mostDrops).toReversed();
  if (failovers.length + drops.length === 0) return html`<p class="quiet">None recorded.</p>`;
  return html`<ol class="failovers">
    ${failovers.map(failoverItem)} ${drops.map(dropItem)}
  </ol>`;
}

function dropItem(drop: DatedDrop): Html {
  return html`<li class="${!mayHaveDiscarded(drop) ? 'good' : drop.state === 'vanished' ? 'poor' : 'bad'}">
    <p>${timeOf(drop.timestamp)} <strong>${drop.leader}</strong>: ${describeDrop(drop)}</p>
  </li>`;
}

function failoverItem(failover: Failover): Html {
  const { timeline, isPromotion, leader, timestamp, slots } = failover;
  const isHarmless =
    slots === null || (slots.gaps.every(({ isGuess }) => isGuess === true) && (slots.undone ?? []).length === 0);
  const isCertain = slots === null || unknownSlots(slots).size + slots.gaps.length === 0;
  return html`<li class="${!isHarmless ? 'bad' : isCertain ? 'good' : 'poor'}">
    <p>
      ${timeOf(timestamp)} <strong>${leader ?? 'An unknown member'}</strong> ${changeText(failover)}
      <small>timeline ${timeline}</small>
    </p>
    ${isPromotion ? html`<p>${causeText(failover)}</p>` : null} ${slots === null ? null : fatesOf(slots)}
    ${slots?.unverified === undefined || unknownSlots(slots).size === 0 ? null : html`<p class="quiet">Unknown: ${unverifiedText(slots.unverified)}.</p>`}
    ${slots?.formerSite === undefined ? null : html`<p class="quiet">${formerSiteText(slots.formerSite)}.</p>`}
  </li>`;
}

const looks = { gap: 'bad', undone: 'poor', not_ready: 'poor', unknown: '', survived: '' } as const;

function fatesOf(entry: SlotHistoryEntry): Html {
  return html`<ul class="fates">
    ${groupedEffects(entry).map(
      ({ effect, names, text }) => html`<li class="${looks[effect]}"><strong>${names}</strong> ${text}</li>`,
    )}
  </ul>`;
}
