import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { isCiSelection } from '../../support/extent.ts';
import { nowWallMs } from '../../support/turns.ts';
import { testWhere } from '../../support/where.ts';
import { openBrowser, openPage, views, type WatchedPage } from './browser.ts';
import { layoutFlaws } from './layout.ts';
import { servePage, type ServedPage } from './serve.ts';
import { consumerGone, states, type State } from './states.ts';

let browser: Browser;
beforeAll(async () => {
  browser = await openBrowser();
});
afterAll(() => browser.close());

const now = new Date(nowWallMs);

async function look(
  state: State,
  view: keyof typeof views = 'wide',
): Promise<WatchedPage & { readonly served: ServedPage }> {
  const served = await servePage(state);
  const watched = await openPage(browser, served.url, { view, now });
  onTestFinished(async () => {
    await watched.page.close();
    await served.close();
  });
  return { ...watched, served };
}

const statesInCi = ['at risk', 'failing over', 'split'];
const tested = Object.entries(states).filter(([name]) => !isCiSelection || statesInCi.includes(name));

describe.each(tested)('a cluster that is: %s', (name, state) => {
  // The dark view differs only in its colors, and the phone's is the one that can overflow.
  const shown = isCiSelection && name !== 'at risk' ? (['phone'] as const) : (['wide', 'phone', 'dark'] as const);
  test.each(shown)('is shown without an error, %s', async (view) => {
    const { page, troubles, picture } = await look(state, view);
    await expectText(
      page.locator('#outlook'),
      /If the|failover is unknown|^There is no leader|^node1 and node3 are primaries/,
    );
    await picture(name);
    expect(await layoutFlaws(page)).toEqual([]);
    const hidden = "document.querySelector('.scroll').scrollWidth - document.querySelector('.scroll').clientWidth";
    if (view === 'phone') expect(await page.evaluate(hidden)).toBe(0);
    expect(troubles).toEqual([]);
  });
});

type Locator = ReturnType<WatchedPage['page']['locator']>;

/** Waits until the element says so. */
async function expectText(element: Locator, text: RegExp | string): Promise<void> {
  await element.filter({ hasText: text }).first().waitFor();
}

test('a cell says why, what to do, and what the runbook has on it; all by the keyboard', async () => {
  const { page, troubles } = await look(states['at risk']);
  expect(await page.locator('#outlook').innerText()).toMatch(/^(?!If the).+If the primary/s);
  const focused = page.locator(':focus');
  await page.keyboard.press('Tab');
  expect(await focused.innerText()).toBe('Skip to the slots');
  await page.keyboard.press('Enter');
  do await page.keyboard.press('Tab');
  while ((await focused.getAttribute('popovertarget')) !== 'cell-billing-node2');
  await page.keyboard.press('Enter');
  const card = page.locator('#cell-billing-node2');
  await card.waitFor({ state: 'visible' });
  const text = await card.innerText();
  expect(text).toContain('billing on node2: not ready');
  expect(text).toContain('slotkeeper edit-config --set failover_slots.restart=allow');
  expect(text).toContain('The slot is not on this standby yet.');
  await page.keyboard.press('Escape');
  await card.waitFor({ state: 'hidden' });
  expect(await focused.getAttribute('popovertarget')).toBe('cell-billing-node2');
  expect(troubles).toEqual([]);
});

test('follows the cluster, and leaves open what somebody reads', async () => {
  const { page, served, troubles } = await look(states['at risk']);
  await page.getByRole('button', { name: 'not_here' }).click();
  const entry = page.locator('#code-not_5f_here');
  await entry.waitFor({ state: 'visible' });
  served.show({
    turn: {
      ...states['at risk'].turn,
      plan: {
        ...states['at risk'].turn.plan,
        problems: [{ code: 'fsync', severity: 'error', what: 'fsync is off', fix: 'switch it on' }],
      },
    },
  });
  await expectText(page.locator('#todo'), 'fsync is off');
  expect(await entry.isVisible()).toBe(true);
  served.show(states['failing over']);
  await expectText(page.locator('#top'), 'No leader');
  await eventually(async () => (await page.title()) === 'shop: no leader', { what: 'the new title' });
  expect(troubles).toEqual([]);
});

test('sends what was meant: one member’s restart to that member, and one setting as no more than that', async () => {
  const { turn } = states.healthy;
  const { consul } = turn.view;
  const lost = { ...consul, keys: { ...consul.keys!, config: null, configText: null } };
  const { page } = await look({ turn: { ...turn, view: { ...turn.view, consul: lost } } });
  const send = async (button: string, action: string) => {
    await page.getByRole('button', { name: button }).click();
    const form = page.locator(`#do-${action} form`);
    await form.getByLabel('User').fill('ops');
    await form.getByLabel('Password').fill('at night');
    await form.getByLabel('to confirm').fill('shop');
    const sent = page.waitForRequest((request) => !['GET', 'HEAD'].includes(request.method()));
    await form.locator('[type=submit]').click();
    return { sent: await sent, output: form.locator('output') };
  };
  const paused = await send('Pause…', 'pause');
  expect(paused.sent.method()).toBe('PATCH');
  await expectText(paused.output, 'the leader restores a lost one');
  await page.keyboard.press('Escape');
  const restarted = await send('Restart node2…', 'restart');
  expect(restarted.sent.headers()['slotkeeper-member']).toBe('node2');
});

test('declares a slot with its publications, whose names stay text', async () => {
  const { page } = await look(states.healthy);
  await page.getByRole('button', { name: 'Declare a slot…' }).click();
  const form = page.locator('#do-declare form');
  await form.getByLabel('Name', { exact: true }).fill('billing');
  await form.getByLabel('Database').fill('shop');
  await form.getByLabel('User').fill('ops');
  await form.getByLabel('Password').fill('at night');
  const declaredWith = async (publications: string): Promise<unknown> => {
    await form.getByLabel('Publications').fill(publications, { timeout: 5_000 });
    await form.getByLabel('to confirm').fill('shop');
    const answer = page.waitForResponse((response) => response.request().method() === 'PATCH');
    await form.locator('[type=submit]').click();
    const sent: unknown = (await answer).request().postDataJSON();
    await expect.poll(() => form.getByLabel('to confirm').inputValue()).toBe('');
    return sent;
  };
  const billing = { type: 'logical', database: 'shop', plugin: 'pgoutput' };
  expect(await declaredWith(' ')).toEqual({ slots: { billing } });
  expect(await declaredWith('2024, null , <b>Paid Orders</b>,')).toEqual({
    slots: { billing: { ...billing, publications: ['2024', 'null', '<b>Paid Orders</b>'] } },
  });
});

test('says that it is old when the agent does not answer any more', async () => {
  const { page, served } = await look(states.healthy);
  await expectText(page.locator('#outlook'), /^If the/);
  await served.close();
  await expectText(page.locator('#standing'), 'This agent does not answer');
  expect(await page.locator('#top').innerText()).not.toContain('Leader');
  expect(await page.title()).toBe('shop: no answer');
});

testWhere(!isCiSelection)(
  'an event is one line until it is opened, and stays open when the next one arrives',
  async () => {
    const { page, served, picture } = await look(consumerGone);
    await picture('a consumer is gone');
    const event = page.locator('#events li', { hasText: 'no route to host' });
    const closed = (await event.boundingBox())!;
    expect(closed.height).toBeLessThan(30);
    expect(closed.width).toBeGreaterThan(1_300);
    await event.locator('summary').click();
    expect((await event.locator('summary').boundingBox())!.height).toBeGreaterThan(40);
    served.show({ ...consumerGone, events: [{ kind: 'member_joined', member: 'node9', isEcho: false }] });
    await expectText(page.locator('#events'), 'node9');
    expect(await event.innerText()).toContain('Event: consul_unreachable');
  },
);

testWhere(!isCiSelection)('can be read without its script', async () => {
  const served = await servePage(states.healthy);
  const context = await browser.newContext({ javaScriptEnabled: false });
  onTestFinished(async () => {
    await context.close();
    await served.close();
  });
  const page = await context.newPage();
  await page.goto(served.url);
  expect(await page.locator('#top').innerText()).toContain('Leader: node1 since 2026-01-02 02:23:05 UTC');
  expect(await page.locator('#slots').innerText()).toContain('billing');
});

test('a screen reader finds its way: headings, regions, a name for each chart', async () => {
  const { page } = await look(states.healthy);
  const headings = await page.getByRole('heading').allInnerTexts();
  expect(headings.slice(0, 3)).toEqual(['shop', 'Needs attention', 'Members']);
  for (const heading of ['Slots and consumers', 'Recent failovers', 'Recent events', 'Configuration'])
    expect(await page.getByRole('region', { name: heading }).count()).toBeGreaterThan(0);
  const chart = page.getByRole('img', { name: 'Standby lag' });
  expect(await chart.getAttribute('aria-label')).toMatch(/in the last 60 minutes\. node2: .*; node3: peak 669 MB, now/);
  expect(await page.getByRole('status').first().innerText()).toContain('If the primary (node1) died now');
});
