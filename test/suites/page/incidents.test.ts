import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { timeoutMs, untilLeads, untilReady } from '../../support/cluster-state.ts';
import { memberSlots, slotkeeper, twoStandbys, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { isCiSelection } from '../../support/extent.ts';
import { testWhere } from '../../support/where.ts';
import { openBrowser, openPage } from './browser.ts';
import { layoutFlaws } from './layout.ts';

const aSlot = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };
const slots = ['audit', 'billing', 'orders'];

describe('the page during an incident, with ha: observe', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({ scope: 'shop', members: twoStandbys, major: 18 });
  const member = (name: string) => cluster().member(name);
  const untilProtected = () => untilReady(cluster(), slots, ['beta', 'gamma'], 'alpha');
  let browser: Browser;
  beforeAll(async () => {
    browser = await openBrowser();
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    const logical = Object.fromEntries(slots.map((name) => [name, aSlot]));
    await cluster().configure({ slots: { ...memberSlots(cluster()), ...logical } });
    await untilProtected();
  }, 3 * timeoutMs);
  afterAll(() => browser.close());

  /** `task`: the first of the `count` entries under "Needs attention". */
  async function expectReadable(incident: string, task: RegExp, count: number): Promise<void> {
    for (const view of ['wide', 'phone'] as const) {
      const { page, picture, troubles } = await openPage(browser, member('beta').agent.restUrl, { view });
      const tasks = page.locator('#todo .tasks > li');
      await tasks.first().filter({ hasText: task }).waitFor({ timeout: timeoutMs });
      await expect.poll(() => tasks.count(), { timeout: timeoutMs }).toBe(count);
      await picture(`incident ${incident}`);
      expect.soft(await layoutFlaws(page), view).toEqual([]);
      expect.soft(troubles).toEqual([]);
      await page.close();
    }
  }

  test('a standby is down', async () => {
    await member('gamma').server.stop();
    await expectReadable('standby down', /^\s*gamma/, 1);
    await member('gamma').server.start();
    await untilProtected();
  });

  test("the primary's agent is stopped", async () => {
    await member('alpha').agent.stop();
    await expectReadable('agent stopped', /alpha is running as the primary without an agent/, 1);
    await member('alpha').agent.start();
    await untilLeads(cluster(), 'alpha');
    await untilProtected();
  });

  test('slots are lost', async () => {
    await member('alpha').server.query('select pg_drop_replication_slot(unnest($1::text[]))', [slots]);
    await expectReadable('slots lost', /its consumer cannot get.*Likewise \w+ and \w+/s, 1);
  });

  test('a loss is not acknowledged', async () => {
    for (const slot of slots) await slotkeeper(member('alpha'), 'recreate-slot', slot, '--force');
    await untilProtected();
    await expectReadable('loss unacknowledged', /acknowledge-loss/, 1);
    const id = await eventually(
      async () => (await cluster().read()).slotHistory?.value?.findLast(({ lossId }) => lossId !== undefined)?.lossId,
      { what: 'the ID of the loss' },
    );
    await slotkeeper(member('alpha'), 'acknowledge-loss', String(id));
  });

  testWhere(!isCiSelection)('the primary is dead', async () => {
    await Promise.all([member('alpha').agent.kill(), member('alpha').server.kill()]);
    await expectReadable('primary dead', /slotkeeper promote/, 2);
  });
});
