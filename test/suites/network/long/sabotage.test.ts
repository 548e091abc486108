// The lab must notice damage that is done on purpose.

import { rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { labForTest } from '../../../support/network/expectations.ts';
import type { Member } from '../../../support/network/hosts.ts';
import { runTrial, type Trial } from '../../../support/network/trial.ts';

async function tenWrites({ lab }: Trial, member: Member): Promise<void> {
  const from = lab.writer.writes.length;
  await eventually(() => lab.writer.writes.slice(from).filter(({ server }) => server === member).length >= 10, {
    what: `ten writes on ${member}`,
    timeoutMs: 60_000,
  });
}

async function sabotage(trial: Trial): Promise<void> {
  const { lab, leader, second } = trial;
  for (const consumer of lab.consumers.values()) await consumer.stop();
  await tenWrites(trial, leader);
  const skip =
    "SELECT pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) FROM pg_replication_slots WHERE slot_type = 'logical'";
  await eventually(() => lab.sql(leader, skip), { what: 'inactive slots' });
  await lab.agents.signal(second, 'SIGSTOP');
  await lab.sql(second, 'SELECT pg_promote()');
  await tenWrites(trial, second);
}

test('a second primary, its lost rows and rows skipped in each slot fail the verdict', async () => {
  const lab = await labForTest({});
  const { verdict, logs } = await runTrial(lab, 'sabotage', { budgetSeconds: 60, play: sabotage });
  const failed = { result: 'failed' };
  expect(verdict).toMatchObject({ oneWritable: failed, rowsKept: failed, missesRecorded: failed });
  for (const slot of lab.slots) expect(verdict.missesRecorded.detail).toContain(slot);
  await rm(logs!, { recursive: true });
});
