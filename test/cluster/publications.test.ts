import { describe, expect, test } from 'vitest';
import { parseLsn } from '../../src/domain/lsn.ts';
import {
  slotsOn,
  timeoutMs,
  untilNoProblem,
  untilProblem,
  untilReady,
  untilVerdict,
} from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { followHint } from '../support/hints/follow.ts';
import { postgresMajorsBefore, postgresMajorsSince } from '../support/majors.ts';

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
    const status = await untilProblem(alpha, 'slot_predates_publication', /slot late cannot deliver/);
    const problems = status.slotkeeper.problems.filter(({ code }) => code === 'slot_predates_publication');
    expect(problems).toHaveLength(1);
    expect(problems[0]!.fix).toMatch(/^if its consumer does not use the publication late/);

    await followHint(cluster(), { steps: ['skipChanges'], at: 'alpha', subject: 'slot_predates_publication' });
    await alpha.server.query('insert into orders default values');
    expect(await messagesOf('late', 'late')).toBeGreaterThan(0);
    await untilNoProblem(alpha, 'slot_predates_publication');
  });

  test('the check of a slot stops before its output fills the disk', async () => {
    const { server } = cluster().member('alpha');
    await server.query('create table notes (body text); create publication unused for table notes');
    await server.query(`select pg_create_logical_replication_slot('unused', 'pgoutput')`);
    // Little WAL, and 50 MB when decoded.
    await server.query(`insert into notes select repeat('x', 100000) from generate_series(1, 500)`);
    // The agent can no longer tell from the catalog that the publication is older than the slot.
    await server.query(`alter publication unused set (publish = 'insert')`);
    await eventually(async () => /temporary file size exceeds "?temp_file_limit/.test(await server.logTail(500)), {
      what: 'the server to end the check',
      timeoutMs,
    });
    await untilNoProblem(cluster().member('alpha'), 'slot_predates_publication');
  });
});

const skipping = postgresMajorsSince(18).at(-1)!;

describe(`a dropped publication, PostgreSQL ${skipping}`, { timeout: 2 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby.slice(0, 1), major: skipping });

  test('is reported, and leaves a gap around the skipped change; a slot without a consumer gets none', async () => {
    const alpha = cluster().member('alpha');
    const { server } = alpha;
    const consume = async (slot: string, publication: string): Promise<number> => {
      const get = `select from pg_logical_slot_get_binary_changes($1, null, null, 'proto_version', '1', 'publication_names', $2)`;
      return (await server.query(get, [slot, publication])).length;
    };
    await server.query('create table orders (id serial primary key); create publication p for table orders');
    for (const slot of ['plain', 'named'])
      await server.query(`select pg_create_logical_replication_slot($1, 'pgoutput')`, [slot]);
    await cluster().configure({ slots: { named: { ...pgoutput, publications: ['p', 'later'] } } });
    await cluster().startAgents();
    // This shows that the agent has listed the publications.
    await untilProblem(alpha, 'slot_publication_missing', /slot named .* lacks the publication later/);

    await server.query('drop publication p');
    await server.query(`select pg_create_logical_replication_slot('unused', 'pgoutput')`);
    const [row] = await server.query<{ at: string }>(
      'insert into orders default values returning pg_current_wal_insert_lsn()::text as at',
    );
    expect([await consume('plain', 'p'), await consume('named', 'p')]).toEqual([0, 0]);
    await untilProblem(alpha, 'slot_publication_missing', /slot unused .* a consumer would silently miss/);
    await untilProblem(alpha, 'slot_publication_missing', /slot named .* publications p and later/);
    const status = await untilProblem(alpha, 'slot_publication_missing', /slot plain .* its consumer silently misses/);
    for (const { code, fix } of status.slotkeeper.problems)
      if (code === 'slot_publication_missing') expect(fix).toContain('new snapshot');

    await server.query('insert into orders default values');
    await server.query('create publication p for table orders; create publication later');
    await untilNoProblem(alpha, 'slot_publication_missing');
    const gaps = await eventually(
      async () => {
        const recorded = ((await cluster().read()).slotHistory?.value ?? []).flatMap((entry) => entry.gaps);
        return recorded.length >= 2 && recorded;
      },
      { what: 'the gaps', timeoutMs },
    );
    const skipped = parseLsn(row!.at)!;
    expect(gaps.map(({ slot, from, to }) => [slot, from < skipped && skipped < to!]).sort()).toEqual([
      ['named', true],
      ['plain', true],
    ]);
    expect(await slotkeeper(alpha, 'slots', '--history')).toContain('pgoutput skipped');
  });
});
