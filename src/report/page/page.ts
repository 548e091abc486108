import { listed } from '../../base/listed.ts';
import { isPausedIn } from '../../cluster/config.ts';
import { alarmOf } from '../../cluster/outlook.ts';
import { splitIn } from '../../cluster/split.ts';
import { leaderName } from '../../domain/cluster.ts';
import { sayOutlook } from '../../plan/outlook-words.ts';
import { outlookFrom } from '../../plan/outlook.ts';
import { actionsSection } from './actions.ts';
import { configurationSection } from './configuration.ts';
import { eventsSection } from './events.ts';
import { failoversOf } from '../failovers.ts';
import { failoversSection } from './failovers.ts';
import { time, timeOf } from './figures.ts';
import { html, prose, type Html } from './html.ts';
import { membersSection } from './members.ts';
import { entriesFor } from './runbook.ts';
import type { Seen, Shown } from './seen.ts';
import { slotsSection } from './slots.ts';
import { tasksIn, todoSection } from './todo.ts';

/** A part of the page that changes for itself: `id` names its element. */
export interface Section {
  readonly id: string;
  readonly content: Html;
}

const headings = {
  todo: 'Do first',
  members: 'Who streams from whom',
  slots: 'Slots on each member',
  failovers: 'Last failovers',
  events: 'Last events',
  configuration: 'Configuration',
  actions: 'Change something',
} as const;

/** The whole page in its parts: who leads and what a failover would cost now, what to do, and all that this follows from. */
export function sectionsOf(shown: Shown): readonly Section[] {
  const { seen, lines, gone } = shown;
  const { keys } = seen.consul;
  const outlook = outlookFrom(seen);
  const tasks = tasksIn(seen, outlook, gone);
  const codes = new Set(tasks.flatMap(({ code }) => code ?? []));
  const look = tasks.some(({ isUrgent }) => isUrgent) ? 'bad' : looks[alarmOf(outlook, keys)];
  const parts: Readonly<Record<keyof typeof headings, Html>> = {
    todo: html`${todoSection(tasks)} ${entriesFor(codes)}`,
    members: membersSection(shown),
    slots: slotsSection(shown),
    failovers: failoversSection(keys),
    events: eventsSection(lines, seen),
    configuration: configurationSection(keys),
    actions: actionsSection(seen),
  };
  return [
    { id: 'top', content: topOf(shown) },
    { id: 'outlook', content: html`<p class="${look}">${prose(sayOutlook(outlook))}</p>` },
    ...Object.entries(parts).map(([id, content]) => ({ id, content })),
  ];
}

const looks = { ok: 'good', warning: 'poor', critical: 'bad' };

function topOf({ seen }: Shown): Html {
  const { self, consul, unledSinceMs } = seen;
  const leader = consul.keys === null ? null : leaderName(consul.keys);
  const isPaused = isPausedIn(consul.keys);
  const { contact } = consul;
  const silentSince = contact.kind === 'broken' ? timeAt(seen, contact.sinceMs) : null;
  const last = consul.keys === null ? null : failoversOf(consul.keys).find(({ isPromotion }) => isPromotion);
  const since = last?.leader === leader ? timeOf(last.timestamp) : null;
  const split = consul.keys === null || leader === null ? null : splitIn(consul.keys);
  const others = (split?.primaries ?? []).filter((name) => name !== leader);
  const led =
    leader === null
      ? html`nobody leads${unledSinceMs === null ? null : html` since ${timeAt(seen, unledSinceMs)}`}`
      : html`<strong>${leader}</strong> leads${since === null ? null : html` since ${since}`}`;
  return html`<h1>${self.scope}</h1>
    <p class="leader ${leader === null ? 'bad' : ''}">${led}</p>
    ${others.length === 0 ? null : html`<p class="bad">${listed(others)} ${others.length === 1 ? 'is a primary' : 'are primaries'}, too</p>`}
    ${silentSince === null ? null : html`<p class="bad">all this is from ${silentSince}</p>`}
    ${isPaused ? html`<p class="poor">paused: nobody takes over by itself</p>` : null}
    <p class="seen">seen by ${self.name}</p>`;
}

/** A monotonic time as people read it; whole seconds, so that it stays the same text. */
function timeAt({ nowMs, nowWallMs }: Seen, atMs: number): Html | null {
  return time(Math.round((nowWallMs - nowMs + atMs) / 1_000) * 1_000);
}

/**
 * The page as it is first sent. It can be read without its script, which keeps it up to date. Its addresses are relative, so that it
 * also works behind a proxy that has it under a path.
 */
export function documentOf(sections: readonly Section[], title: string, version: string): string {
  const contents = new Map(sections.map(({ id, content }) => [id, content]));
  const of = (id: string): Html | null => contents.get(id) ?? null;
  const section = (id: keyof typeof headings): Html =>
    html`<section aria-labelledby="${id}-heading">
      <h2 id="${id}-heading">${headings[id]}</h2>
      <div id="${id}">${of(id)}</div>
    </section>`;
  return html`<!doctype html>
    <html lang="en" data-version="${version}">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta name="color-scheme" content="light dark" />
        <title>${title}</title>
        <link rel="icon" href="page/icon.svg" />
        <link rel="stylesheet" href="page/style.css" />
        <script type="module" src="page/main.js"></script>
      </head>
      <body>
        <a class="skip" href="#slots-heading">To the slots</a>
        <header id="top">${of('top')}</header>
        <p id="standing" role="status" hidden></p>
        <main>
          <div id="outlook" role="status">${of('outlook')}</div>
          ${section('todo')}
          <div class="pair">${section('members')} ${section('slots')}</div>
          <div class="columns">${section('failovers')} ${section('events')} ${section('configuration')}</div>
          ${section('actions')}
        </main>
      </body>
    </html>`.text;
}

/** The page while there is no data from the agent. */
export const waitingDocument = documentOf(
  [
    {
      id: 'outlook',
      content: html`<p class="poor">
        The agent has just started, or does not answer. The page comes as soon as it does.
      </p>`,
    },
  ],
  'slotkeeper',
  '',
);

export function titleOf({ self, consul: { keys } }: Seen): string {
  return `${self.scope}: ${(keys === null ? null : leaderName(keys)) ?? 'nobody'} leads`;
}
