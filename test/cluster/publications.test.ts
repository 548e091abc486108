import { describe, expect, test } from 'vitest';
import {
  slotsOn,
  timeoutMs,
  untilNoProblem,
  untilProblem,
  untilReady,
  untilVerdict,
} from '../support/cluster-state.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { postgresMajorsBefore } from '../support/majors.ts';
import { commandsIn, typeOn } from '../support/typed-fix.ts';

const major = postgresMajorsBefore(18).at(-1)!;
const pgoutput = { type: 'logical', database: 'postgres', plugin: 'pgoutput' };

describe(`slots and their publications, PostgreSQL ${major}`, { timeout: 2 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, major });
  const messagesOf = async (slot: string, publication: string): Promise<number> => {
    const peek = `select from pg_logical_slot_peek_binary_changes($1, null, null, 'proto_version', '1', 'publication_names', $2)`;
    return (await cluster().member('alpha').server.query(peek, [slot, publication])).length;
  };

  test('a declared slot waits for its publication, and then delivers', async () => {
    const alpha = cluster().member('alpha');
    await alpha.server.query('create table orders (id serial primary key)');
    await cluster().configure({ slots: { orders: { ...pgoutput, publications: 'Orders' } } });
    await cluster().startAgents();
    await untilProblem(alpha, 'slot_publication_missing', /orders is not created yet/);
    await untilVerdict(cluster(), 'alpha', 'orders', 'not_ready', /has the publication Orders/);
    await alpha.server.query('insert into orders default values');
    expect((await slotsOn(alpha.server)).has('orders')).toBe(false);

    await alpha.server.query('create publication "Orders" for table orders');
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    await alpha.server.query('insert into orders default values');
    expect(await messagesOf('orders', '"Orders"')).toBeGreaterThan(0);
  });

  test('only a slot that is older than its own publication is reported, and the advice frees it', async () => {
    const alpha = cluster().member('alpha');
    await alpha.server.query(`select pg_create_logical_replication_slot('late', 'pgoutput')`);
    await alpha.server.query('insert into orders default values');
    await alpha.server.query(`alter publication "Orders" set (publish = 'insert')`);
    await alpha.server.query('create publication late for table orders');
    await expect(messagesOf('late', 'late')).rejects.toThrow('does not exist');
    const { slotkeeper } = await untilProblem(alpha, 'slot_predates_publication', /slot late cannot deliver/);
    const problems = slotkeeper.problems.filter(({ code }) => code === 'slot_predates_publication');
    expect(problems).toHaveLength(1);

    for (const command of commandsIn(problems[0]!.fix!)) await typeOn(cluster().sandbox, alpha, command);
    await alpha.server.query('insert into orders default values');
    expect(await messagesOf('late', 'late')).toBeGreaterThan(0);
    await untilNoProblem(alpha, 'slot_predates_publication');
  });
});
