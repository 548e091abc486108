import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { leaderName } from '../../../src/domain/cluster.ts';
import { timeoutMs } from '../../support/cluster-state.ts';
import { twoStandbys, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { isCiSelection } from '../../support/extent.ts';
import { completePostgres } from '../../support/majors.ts';
import { untilWhole } from '../../support/managed-cluster.ts';
import { editFile } from '../../support/member-file.ts';
import { testWhere } from '../../support/where.ts';
import { openBrowser, openPage, type WatchedPage } from './browser.ts';

const [postgres] = await completePostgres();
const login = { username: 'ops', password: 'at: night, ü' };

describe('a cluster that slotkeeper leads', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    ...{ members: twoStandbys, ha: 'manage' },
    ...(postgres === undefined ? {} : { major: postgres.major }),
    dynamicConfig: { slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } } },
  });
  let browser: Browser;
  let shown: WatchedPage;
  let leader = '';
  beforeAll(async () => {
    browser = await openBrowser();
  });
  afterAll(() => browser.close());

  const until = (place: string, text: string | RegExp): Promise<void> =>
    shown.page.locator(place).filter({ hasText: text }).waitFor({ timeout: timeoutMs });

  /** Fills in what every form asks for, and sends it; resolves to what the agent says. */
  async function confirm(name: string, { password, scope }: { readonly password: string; readonly scope: string }) {
    const form = shown.page.locator(`#do-${name} form`);
    await form.getByLabel('User').fill(login.username);
    await form.getByLabel('Password').fill(password);
    await form.getByLabel('to confirm').fill(scope);
    await form.locator('[type=submit]').click();
    return form.locator('output');
  }

  test('is shown by a standby: who leads, and that its slot goes on', async () => {
    for (const member of cluster().members.values())
      await editFile(member, ({ restapi }) => (restapi['authentication'] = login));
    await cluster().startAgents();
    leader = await untilWhole(cluster());
    const standby = [...cluster().members.values()].find(({ name }) => name !== leader);
    shown = await openPage(browser, standby?.agent.restUrl ?? '');
    await until('#top', `Leader: ${leader}`);
    await until('#outlook', 'slot orders survives');
    await until('#todo', 'No action is needed');
    await until('#slot-orders', 'disconnected');
    await shown.picture('a real cluster');
  });

  test('changes nothing without the cluster’s name, or with a wrong password', async () => {
    await shown.page.getByRole('button', { name: 'Switch over…' }).click();
    const output = await confirm('switchover', { password: login.password, scope: 'tes' });
    expect(await output.innerText()).toBe('');
    await confirm('switchover', { password: 'wrong', scope: 'test' });
    await output.filter({ hasText: 'not authenticated' }).waitFor();
    expect(leaderName(await cluster().read())).toBe(leader);
  });

  test('hands over from the page, which says so, and what it did to the slot', async () => {
    const output = await confirm('switchover', { password: login.password, scope: 'test' });
    await output.filter({ hasText: 'Successfully switched over to' }).waitFor({ timeout: timeoutMs });
    const next = await untilWhole(cluster());
    expect(next).not.toBe(leader);
    await shown.page.keyboard.press('Escape');
    await until('#top', `Leader: ${next} since`);
    await until('#failovers', `${next} took over`);
    await until('#failovers', 'orders survived');
    leader = next;
  });

  test('declares a slot from the page, which follows it onto every standby', async () => {
    await shown.page.getByRole('button', { name: 'Declare a slot…' }).click();
    const form = shown.page.locator('#do-declare form');
    await form.getByLabel('Name', { exact: true }).fill('billing');
    await form.getByLabel('Database').fill('postgres');
    const output = await confirm('declare', { password: login.password, scope: 'test' });
    await output.filter({ hasText: 'Done.' }).waitFor();
    await shown.page.keyboard.press('Escape');
    await eventually(
      async () => (await shown.page.locator('#slot-billing').getByText('ready', { exact: true }).count()) === 2,
      { what: 'billing to be ready on both standbys', timeoutMs },
    );
  });

  testWhere(!isCiSelection)('shows within seconds that the leader was killed, and who took over', async () => {
    const old = cluster().member(leader);
    const isOwn = old.agent.restUrl === new URL(shown.page.url()).origin;
    if (isOwn) {
      const other = [...cluster().members.values()].find(({ name }) => name !== leader);
      shown = await openPage(browser, other?.agent.restUrl ?? '');
    }
    await Promise.all([old.agent.kill(), old.server.kill()]);
    await until('#members .bad', leader);
    const next = await untilWhole(
      cluster(),
      [...cluster().members.keys()].filter((name) => name !== leader),
    );
    await until('#top', `Leader: ${next} since`);
    await until('#todo', leader);
    await shown.picture('after a failover');
    // The one refused password is the browser's only complaint.
    expect(shown.troubles.filter((text) => !text.includes('401'))).toEqual([]);
  });
});
