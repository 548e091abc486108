// Keeps the page up to date while somebody looks at it.

import { offerActions } from './actions.ts';
import { morphChildren } from './morph.ts';
import { offerCopies } from './copies.ts';
import { localize } from './times.ts';

/** The agent says every 5 s that it is alive. */
const silentMs = 12_000;

/** The pause before the next attempt. The browser itself gives up after a refusal, for example when too many people follow the page. */
const againMs = 10_000;

const standing = document.querySelector<HTMLElement>('#standing');
let source: EventSource | null = null;
let heardAtMs = Date.now();

function listen(): void {
  source = new EventSource('page/live');
  source.addEventListener('section', ({ data }: MessageEvent<string>) => {
    const [id, html] = JSON.parse(data) as readonly [string, string];
    show(id, html);
  });
  source.addEventListener('alive', ({ data }: MessageEvent<string>) => {
    const [title, version] = JSON.parse(data) as readonly [string, string];
    // After an upgrade this script may not know what the agent sends.
    if (version !== document.documentElement.dataset['version']) location.reload();
    document.title = title;
    heardAtMs = Date.now();
    sayStanding();
  });
  const opened = source;
  source.addEventListener('error', () => {
    if (opened.readyState !== EventSource.CLOSED) return;
    setTimeout(() => {
      if (source === opened) listen();
    }, againMs);
  });
}

function show(id: string, html: string): void {
  const old = document.getElementById(id);
  if (old === null) return;
  // Everything from outside was escaped by the agent, and the page's policy runs no script that stands in it.
  const { body } = new DOMParser().parseFromString(html, 'text/html');
  localize(body);
  morphChildren(old, body);
}

function sayStanding(): void {
  if (standing === null) return;
  const isSilent = Date.now() - heardAtMs > silentMs;
  const text = `This agent does not answer. The page was last updated at ${new Date(heardAtMs).toLocaleTimeString()}.`;
  standing.hidden = !isSilent;
  if (!isSilent) return;
  if (standing.textContent !== text) standing.textContent = text;
  // The title names the leader, which may have changed.
  document.title = `${document.querySelector('h1')?.textContent ?? 'slotkeeper'}: no answer`;
}

/** A hidden tab is not updated, because a browser has only few connections to one agent. */
function followVisibility(): void {
  if (document.visibilityState === 'hidden') {
    source?.close();
    source = null;
  } else if (source === null) {
    heardAtMs = Date.now();
    listen();
  }
}

localize(document);
offerCopies();
offerActions();
document.addEventListener('visibilitychange', followVisibility);
followVisibility();
setInterval(sayStanding, 1_000);
