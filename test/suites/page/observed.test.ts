import { expect, onTestFinished, test } from 'vitest';
import { followPromoted, timeoutMs, untilLeads, untilReady } from '../../support/cluster-state.ts';
import { clusterForTest, memberSlots, slotkeeper, twoStandbys } from '../../support/cluster.ts';
import { ordersSlot, startConsumer, startWriter, untilMoreRows } from '../../support/orders.ts';
import { openBrowser, openPage } from './browser.ts';

test('with ha: observe, the page shows a failover, the consumer and the load', { timeout: 6 * timeoutMs }, async () => {
  const cluster = await clusterForTest({ scope: 'shop', members: twoStandbys, major: 18 });
  const [alpha, beta, gamma] = [cluster.member('alpha'), cluster.member('beta'), cluster.member('gamma')];
  await cluster.startAgents();
  await untilLeads(cluster, 'alpha');
  const writer = await startWriter(cluster, 'alpha');
  await cluster.configure({ slots: { ...memberSlots(cluster), orders: ordersSlot } });
  startConsumer(cluster, { remembers: true });
  await untilReady(cluster, ['orders'], ['beta', 'gamma'], 'alpha');

  await alpha.server.kill();
  await slotkeeper(beta, 'promote');
  await followPromoted(gamma.server, beta.server);
  await alpha.server.rejoin(beta.server);
  await untilMoreRows(writer, 50);
  await untilReady(cluster, ['orders'], ['alpha', 'gamma'], 'beta');

  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const { page, picture, troubles } = await openPage(browser, beta.agent.restUrl);
  const until = (place: string, text: string | RegExp): Promise<void> =>
    page.locator(place).filter({ hasText: text }).waitFor({ timeout: timeoutMs });
  await until('#top', 'Leader: beta');
  await until('#failovers', 'orders survived');
  await until('#todo', 'No action is needed');
  await until('#slot-orders', 'demo-consumer');
  await expect.poll(() => page.locator('#charts svg').count(), { timeout: timeoutMs }).toBe(3);
  await picture('an observed cluster');
  expect(troubles).toEqual([]);
});
