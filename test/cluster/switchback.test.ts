import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { timeoutMs, untilLeads, untilReady, untilVerdict } from '../support/cluster-state.ts';
import { memberSlots, oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { currentStatus } from '../../src/cluster/members.ts';
import { parseLsn } from '../../src/domain/lsn.ts';

describe('ha: observe, a switchover and back while the consumer is away', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby });

  test('the slot of the former primary is ahead, but no loss is reported', async () => {
    const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
    const orders = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };
    await cluster().configure({ slots: { orders, ...memberSlots(cluster()) }, failover_slots: { restart: 'allow' } });
    await alpha.server.query('create table orders (id int)');
    await cluster().startAgents();
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');

    // The copy on beta misses what the consumer confirms now.
    await beta.agent.stop();
    await alpha.server.query('insert into orders values (1)');
    await alpha.server.query(`select from pg_logical_slot_get_changes('orders', null, null)`);
    const [{ lsn } = { lsn: '' }] = await alpha.server.query<{ lsn: string }>(
      `select confirmed_flush_lsn as lsn from pg_replication_slots where slot_name = 'orders'`,
    );
    await eventually(async () => currentStatus(await cluster().read())?.slots.get('orders') === parseLsn(lsn), {
      what: 'the position to be published',
      timeoutMs,
    });
    await alpha.agent.stop();
    await alpha.server.stop();
    await beta.server.promote();
    await beta.agent.start();
    await untilLeads(cluster(), 'beta');
    await alpha.server.follow(beta.server);
    await alpha.server.start();
    await alpha.agent.start();
    await untilVerdict(cluster(), 'alpha', 'orders', 'ahead');

    const ledger = join(alpha.server.dataDir, 'slotkeeper.state.json');
    await eventually(async () => (await readFile(ledger, 'utf8')).includes(`"consumedTo": "${lsn}"`), {
      what: 'the position in the state file',
    });
    await alpha.agent.stop();
    await alpha.agent.start();
    await untilVerdict(cluster(), 'alpha', 'orders', 'ahead');
    await beta.server.query('insert into orders values (2)');
    await beta.server.stop();
    await alpha.server.promote();

    const entry = await eventually(
      async () => (await cluster().read()).slotHistory?.value?.find(({ timeline }) => timeline === 3),
      { what: 'the record of the second promotion', timeoutMs },
    );
    expect(entry.slots.find(({ slot }) => slot === 'orders')?.verdict.kind).toBe('ahead');
    expect(entry.gaps).toEqual([]);
    const changes = await alpha.server.query<{ data: string }>(
      `select data from pg_logical_slot_get_changes('orders', null, null) where data like 'table %'`,
    );
    expect(changes.map(({ data }) => data)).toEqual(['table public.orders: INSERT: id[integer]:2']);
  });
});
