import { leaderName } from '../../domain/cluster.ts';
import { time } from './figures.ts';
import { html, idOf, type Html } from './html.ts';
import { linkTo } from './members.ts';
import { currentKeys, type Line, type Seen } from './seen.ts';

const looks = { info: 'good', warn: 'poor', error: 'bad' };
const levels = { info: 'info', warn: 'warning', error: 'error' };

/** Older events are shown only on request. */
const mostShown = 15;

/** What this member's agent has reported, newest first. */
export function eventsSection(lines: readonly Line[], seen: Seen): Html {
  const { self } = seen;
  const keys = currentKeys(seen);
  const leader = keys === null ? null : leaderName(keys);
  const others =
    leader === null || leader === self.name
      ? null
      : html`<p class="quiet">
          Events of ${self.name}. The leader, ${linkTo(leader, keys?.members.get(leader)?.value ?? null)}, also logs
          cluster-wide events.
        </p>`;
  if (lines.length === 0)
    return html`${others}
      <p class="quiet">No events since this agent started.</p>`;
  const newestFirst = lines
    .map((line, at) => itemOf(line, at - lines.findIndex(({ atWallMs }) => atWallMs === line.atWallMs)))
    .toReversed();
  const earlier = newestFirst.slice(mostShown);
  return html`${others}
    <ol class="events">
      ${newestFirst.slice(0, mostShown)}
    </ol>
    ${
      earlier.length === 0
        ? null
        : html`<details id="earlier-events">
            <summary>${earlier.length} earlier</summary>
            <ol class="events">
              ${earlier}
            </ol>
          </details>`
    }`;
}

/** One line, which opens to the whole text. Its id keeps it open when new events arrive. `nth`: among events of the same time. */
function itemOf({ atWallMs, level, text, code }: Line, nth: number): Html {
  return html`<li class="${looks[level]}" id="${idOf('event', String(atWallMs), String(nth))}">
    <details>
      <summary>${time(atWallMs)} <span>${text}</span></summary>
      <p class="quiet">Level: ${levels[level]} · Event: <code>${code}</code> · ${new Date(atWallMs).toISOString()}</p>
    </details>
  </li>`;
}
