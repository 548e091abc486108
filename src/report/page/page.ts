import { headlineOf } from '../../agent/plan/assessment-words.ts';
import { assessmentFrom } from '../../agent/plan/outlook.ts';
import { listed } from '../../base/listed.ts';
import { isPausedIn } from '../../cluster/config.ts';
import { splitIn } from '../../cluster/split.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { failoversOf } from '../summaries/failovers.ts';
import { actionsSection } from './actions.ts';
import { chartsSection } from './charts.ts';
import { configurationSection } from './configuration.ts';
import { eventsSection } from './events.ts';
import { failoversSection } from './failovers.ts';
import { time, timeOf } from './figures.ts';
import { html, type Html, prose } from './html.ts';
import { membersSection } from './members.ts';
import { progressSection } from './progress-bars.ts';
import { entriesFor } from './runbook.ts';
import { currentKeys, type Seen, type Shown } from './seen.ts';
import { slotsSection } from './slots.ts';
import { tasksIn, todoSection } from './todo.ts';

/** A part of the page that changes for itself: `id` names its element. */
export interface Section {
  readonly id: string;
  readonly content: Html;
}

const headings = {
  todo: 'Needs attention',
  members: 'Members',
  slots: 'Slots and consumers',
  charts: 'Recent activity',
  failovers: 'Recent failovers',
  events: 'Recent events',
  configuration: 'Configuration',
  actions: 'Actions',
} as const;

/** The whole page in its parts: who leads and what a failover would cost now, what to do, and all that this follows from. */
export function sectionsOf(shown: Shown): readonly Section[] {
  const { seen, lines } = shown;
  const { keys } = seen.consul;
  const assessment = assessmentFrom(seen);
  const { health, outlook } = assessment;
  const tasks = tasksIn(seen, assessment);
  const codes = new Set(tasks.flatMap(({ code }) => code ?? []));
  const look = looks[health];
  const parts: Readonly<Record<keyof typeof headings, Html>> = {
    todo: html`${todoSection(tasks)} ${entriesFor(codes)}`,
    members: membersSection(shown),
    slots: slotsSection(shown),
    charts: chartsSection(shown.samples),
    failovers: failoversSection(keys),
    events: eventsSection(lines, seen),
    configuration: configurationSection(keys),
    actions: actionsSection(seen),
  };
  // The leader that was known last may have been replaced since.
  const headline = headlineOf(
    health === 'unknown' ? { ...assessment, outlook: { ...outlook, leader: null } } : assessment,
  );
  const headlines = headline.map((line, at) => (at === 0 ? prose(line) : html` <span>${prose(line)}</span>`));
  return [
    { id: 'top', content: topOf(shown) },
    { id: 'outlook', content: html`<p class="${look}">${headlines}</p>` },
    { id: 'progress', content: progressSection(seen) },
    ...Object.entries(parts).map(([id, content]) => ({ id, content })),
  ];
}

const looks = { ok: 'good', warning: 'poor', critical: 'bad', unknown: 'bad' };

function topOf({ seen }: Shown): Html {
  const keys = currentKeys(seen);
  return html`<h1>${seen.self.scope}</h1>
    ${keys === null ? withoutConsul(seen) : leadership(seen, keys)}
    <p class="seen">reported by ${seen.self.name}</p>`;
}

/** Without Consul, the agent knows only the role of its own server. */
function withoutConsul(seen: Seen): Html {
  const { self, consul, role } = seen;
  const since = consul.contact.kind === 'broken' ? html` since ${timeAt(seen, consul.contact.sinceMs)}` : null;
  const silence = html`Consul has not
  answered${since ?? ' yet'}.${consul.keys === null ? null : ' The state below may be out of date.'}`;
  return html`<p class="leader bad">Leader unknown</p>
    <p class="bad">${consul.contact.kind === 'good' ? 'Consul returned no keys of this cluster.' : silence}</p>
    <p>PostgreSQL on ${self.name} ${role === null ? 'does not answer' : `is running as a ${role}`}.</p>`;
}

function leadership(seen: Seen, keys: ClusterKeys): Html {
  const { unledSinceMs } = seen;
  const leader = leaderName(keys);
  const last = failoversOf(keys).find(({ isPromotion }) => isPromotion);
  const since = last?.leader === leader ? timeOf(last.timestamp) : null;
  const others = leader === null ? [] : (splitIn(keys)?.primaries ?? []).filter((name) => name !== leader);
  const led =
    leader === null
      ? html`No leader${unledSinceMs === null ? null : html` since ${timeAt(seen, unledSinceMs)}`}`
      : html`Leader: <strong>${leader}</strong>${since === null ? null : html` since ${since}`}`;
  return html`<p class="leader ${leader === null ? 'bad' : ''}">${led}</p>
    ${others.length === 0 ? null : html`<p class="bad">${listed(others)} ${others.length === 1 ? 'is also a primary' : 'are also primaries'}</p>`}
    ${isPausedIn(keys) ? html`<p class="poor">Paused: automatic failover is off</p>` : null}`;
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
        <a class="skip" href="#slots-heading">Skip to the slots</a>
        <header id="top">${of('top')}</header>
        <p id="standing" role="status" hidden></p>
        <main>
          <div id="outlook" role="status">${of('outlook')}</div>
          <div id="progress">${of('progress')}</div>
          ${section('todo')}
          <div class="pair">${section('members')} ${section('failovers')}</div>
          ${section('slots')} ${section('charts')} ${section('events')}
          <div class="pair">${section('configuration')} ${section('actions')}</div>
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
        The agent has just started or does not answer. This page updates as soon as it answers.
      </p>`,
    },
  ],
  'slotkeeper',
  '',
);

export function titleOf(seen: Seen): string {
  const keys = currentKeys(seen);
  if (keys === null) return `${seen.self.scope}: leader unknown`;
  const leader = leaderName(keys);
  return `${seen.self.scope}: ${leader === null ? 'no leader' : `leader ${leader}`}`;
}
