// Keeps the page up to date while somebody looks at it.

import { offerActions } from './actions.ts';
import { morphChildren } from './morph.ts';

const clock = new Intl.DateTimeFormat(undefined, {
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
  hourCycle: 'h23',
});
const day = new Intl.DateTimeFormat(undefined, { weekday: 'short', day: 'numeric', month: 'short' });
const whole = new Intl.DateTimeFormat(undefined, { dateStyle: 'full', timeStyle: 'long' });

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

/** Lets the buttons beside commands copy them. */
function offerCopies(): void {
  document.addEventListener('click', ({ target }) => {
    if (!(target instanceof HTMLButtonElement) || !target.classList.contains('copy')) return;
    const command = target.previousElementSibling;
    if (command === null) return;
    void copy(command).then((isCopied) => {
      target.textContent = isCopied ? 'copied' : 'press Ctrl+C';
      setTimeout(() => (target.textContent = 'copy'), 2_000);
    });
  });
}

/** Browsers have a clipboard for pages over HTTPS only; elsewhere the command is selected at least. */
async function copy(command: Element): Promise<boolean> {
  getSelection()?.selectAllChildren(command);
  if (!isSecureContext) return false;
  await navigator.clipboard.writeText(command.textContent);
  return true;
}

/** Shows every moment by the reader's clock: today's as `02:14:05`, older ones with their day. */
function localize(within: ParentNode): void {
  const today = day.format(new Date());
  for (const element of within.querySelectorAll('time')) {
    const date = new Date(element.dateTime);
    const on = day.format(date);
    element.textContent = on === today ? clock.format(date) : `${on}, ${clock.format(date)}`;
    element.title = whole.format(date);
  }
}
