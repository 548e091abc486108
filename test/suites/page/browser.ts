import { access, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { chromium, type Browser, type BrowserContextOptions, type Page } from 'playwright-core';
import { isCiSelection } from '../../support/extent.ts';

/** Where the pictures are afterwards. */
const pictures = fileURLToPath(new URL('../../../page-pictures/', import.meta.url));

/** How people look at the page. */
export const views = {
  wide: { viewport: { width: 1440, height: 900 } },
  phone: { viewport: { width: 390, height: 844 }, deviceScaleFactor: 2, hasTouch: true },
  dark: { viewport: { width: 1440, height: 900 }, colorScheme: 'dark' },
} as const satisfies Readonly<Record<string, BrowserContextOptions>>;

/** The machine's own Chromium. `CHROMIUM_BIN` names another one. Throws when there is none. */
export async function openBrowser(): Promise<Browser> {
  const executablePath = await findChromium();
  // As root Chromium has no sandbox, and this one sees nothing but our own page.
  const args = process.getuid?.() === 0 ? ['--no-sandbox'] : [];
  return chromium.launch({ executablePath, args });
}

async function findChromium(): Promise<string> {
  const names = ['chromium', 'chromium-browser', 'google-chrome-stable', 'google-chrome'];
  const folders = (process.env['PATH'] ?? '').split(':');
  const places = [
    ...(process.env['CHROMIUM_BIN'] === undefined ? [] : [process.env['CHROMIUM_BIN']]),
    ...names.flatMap((name) => folders.map((folder) => join(folder, name))),
    '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
  ];
  for (const place of places) {
    const isThere = await access(place).then(
      () => true,
      () => false,
    );
    if (isThere) return place;
  }
  throw new Error('there is no Chromium on this machine: apt install chromium, or let CHROMIUM_BIN name one');
}

export interface WatchedPage {
  readonly page: Page;
  /** What should not be: errors and warnings of the browser, breaches of the page's policy, requests to anybody else. */
  readonly troubles: readonly string[];
  readonly picture: (name: string) => Promise<void>;
}

/** Opens the agent's page. `now`: what the reader's clock says. */
export async function openPage(
  browser: Browser,
  url: string,
  { view = 'wide', now }: { readonly view?: keyof typeof views; readonly now?: Date } = {},
): Promise<WatchedPage> {
  const page = await browser.newPage({ ...views[view], locale: 'en-GB', timezoneId: 'UTC' });
  const troubles: string[] = [];
  page.on('console', (message) => {
    if (['error', 'warning'].includes(message.type())) troubles.push(message.text());
  });
  page.on('pageerror', (error) => troubles.push(error.message));
  page.on('dialog', (dialog) => {
    troubles.push(`a dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on('request', (request) => {
    if (!request.url().startsWith(`${url}/`)) troubles.push(`asked for ${request.url()}`);
  });
  if (now !== undefined) await page.clock.setSystemTime(now);
  const live = page.waitForRequest(`${url}/page/live`);
  await page.goto(`${url}/`);
  await live;
  const picture = async (name: string): Promise<void> => {
    // The pictures are for people, and rendering one can take longer than its test.
    if (isCiSelection) return;
    await mkdir(pictures, { recursive: true });
    const file = `${name.toLowerCase().replaceAll(' ', '-')}-${view}.png`;
    await page.screenshot({ path: join(pictures, file), fullPage: true });
  };
  return { page, troubles, picture };
}
