import { afterAll, expect, test } from 'vitest';
import { Consumer } from '../demo/consumer.ts';
import { Writer } from '../demo/writer.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { rowsThrough } from '../support/rows-through.ts';
import { refereeOf } from '../support/verdict/referee.ts';
import type { Check } from '../support/verdict/verdict.ts';

// The verdict must notice real damage from the evidence that it collects by itself. No agent runs here.

const cluster = useCluster({ members: oneStandby, verdict: { catchUpMs: 0 } });
const sql = (name: string, text: string): Promise<unknown> => cluster().member(name).server.query(text);
const findPrimary = (): Promise<string> => Promise.resolve(cluster().member('alpha').server.connUrl());
const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 50 });
const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary });
const rows = rowsThrough(writer, consumer);
afterAll(() => Promise.all([writer.stop(), consumer.stop()]));

async function expectFailure(check: Check): Promise<void> {
  const referee = refereeOf(cluster());
  await expect.poll(async () => (await referee.rule()).verdict[check].result, { timeout: 30_000 }).toBe('failed');
  const { standingTerms } = referee;
  referee.standingTerms = { ...standingTerms, exempt: { ...standingTerms.exempt, [check]: 'violated on purpose' } };
}

test('a healthy cluster passes at the end of the test', async ({ task, onTestFinished }) => {
  const required = ['oneWritable', 'rowsKept', 'missesRecorded', 'noFalseGap', 'writeBudget'] as const;
  refereeOf(cluster()).expect({ required, catchUpMs: 60_000 });
  await sql('alpha', 'create table orders (id bigint primary key); create publication orders for table orders');
  await sql('alpha', `select pg_create_logical_replication_slot('orders', 'pgoutput')`);
  writer.start();
  consumer.start();
  await rows.untilMore(10);
  onTestFinished(() => {
    expect(task.meta.verdicts).toMatchObject([
      { missesRecorded: { result: 'passed' }, predictions: { result: 'not_checked' } },
    ]);
  });
});

test('rows that a consumer never receives', async () => {
  await sql('alpha', 'alter publication orders drop table orders');
  await rows.untilMore(5);
  await sql('alpha', 'alter publication orders add table orders');
  const before = consumer.distinct;
  await expect.poll(() => consumer.distinct, { timeout: 30_000 }).toBeGreaterThan(before + 10);
  await consumer.stop();
  await expectFailure('missesRecorded');
});

test('an acknowledged row that the primary lacks', async () => {
  await sql('alpha', 'delete from orders where id = 3');
  await expectFailure('rowsKept');
});

test('writes that stop', async () => {
  refereeOf(cluster()).expect({ withoutWritesMs: 500 });
  await sql('alpha', 'alter table orders add check (id < 0) not valid');
  await expectFailure('writeBudget');
});

test('a second writable server', async () => {
  await sql('beta', 'select pg_promote()');
  await expectFailure('oneWritable');
});
