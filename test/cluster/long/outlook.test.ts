import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, describe, expect, test } from 'vitest';
import { CommandFailed } from '../../sandbox/run.ts';
import { askAgent, timeoutMs, untilReady } from '../../support/cluster-state.ts';
import { slotkeeper, twoStandbys, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { growingTable, takeRows } from '../../support/growing-table.ts';
import { completePostgres } from '../../support/majors.ts';
import { untilWhole } from '../../support/managed-cluster.ts';
import { overlappingTransactions } from '../../support/transactions.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

/** From the declaration of a slot to the death of the primary: on PostgreSQL 15 each standby restarts for it meanwhile. */
const longestMs = 8_000;

/**
 * What is said to happen if the primary dies, and what happens: it is killed at a random moment, with a slot that is read from, one
 * that nobody reads from, and one that was declared shortly before.
 */
describe.each(await completePostgres())('the outlook, PostgreSQL $version', { timeout: 4 * timeoutMs }, ({ major }) => {
  const decoded = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };
  const dynamicConfig = { slots: { steady: decoded, idle: decoded } };
  const cluster = useCluster({ members: twoStandbys, ha: 'manage', major, dynamicConfig });
  const serverOf = (name: string) => cluster().member(name).server;
  const table = growingTable('orders');
  const rows = overlappingTransactions({ findPrimary: () => cluster().primaryUrl(), table: table.name, writers: 2 });
  /** What each slot has given so far. */
  const given = new Map<string, Set<number>>();
  /** The last row that a slot need not give. A slot of an earlier round may still be in its grace period. */
  const since = new Map<string, number>();
  afterAll(() => rows.stop());

  const declare = (member: string, setting: string): Promise<string> =>
    slotkeeper(cluster().member(member), 'edit-config', '--force', '--quiet', '--set', setting);

  async function take(slot: string, primary: string): Promise<ReadonlySet<number>> {
    const all = given.get(slot) ?? new Set<number>();
    for (const row of (await takeRows(serverOf(primary), slot)).keys()) all.add(row);
    given.set(slot, all);
    return all;
  }

  async function untilUsual(): Promise<{ readonly leader: string; readonly others: readonly string[] }> {
    const leader = await untilWhole(cluster());
    const others = [...cluster().members.keys()].filter((name) => name !== leader);
    await untilReady(cluster(), ['steady', 'idle'], others, leader);
    return { leader, others };
  }

  /** The verdict compares the prediction for each slot with this record. */
  async function untilRecorded(leader: string): Promise<void> {
    await eventually(
      async () => {
        const keys = await cluster().read();
        const entry = keys.slotHistory?.value?.findLast((each) => each.leader === leader && each.slots.length > 0);
        return entry !== undefined && entry.timeline === keys.status?.value?.extras?.timeline;
      },
      { what: `${leader} to record its promotion`, timeoutMs },
    );
  }

  test('is told in the same words by every member and by the commands', async () => {
    await cluster().startAgents();
    await table.create(serverOf(await untilWhole(cluster())));
    const { leader, others } = await untilUsual();
    rows.start();
    const sentences = await eventually(
      async () => {
        const members = [leader, ...others].map((name) => cluster().member(name));
        const said = await Promise.all(
          members.map((member) => askAgent<{ sentence: string }>(member, '/failover-outlook')),
        );
        const printed = await slotkeeper(members[0]!, 'status');
        const checked = await slotkeeper(members[1]!, 'status', '--check').catch((error: unknown) => {
          // On such a release, the health is never OK.
          if (error instanceof CommandFailed && /WARNING .* has (a known fault|known faults)/.test(error.output))
            return error.output;
          throw error;
        });
        const found = said.map(({ sentence }) => sentence);
        const isSame = found.every((one) => one === found[0] && printed.includes(one) && checked.includes(one));
        return isSame ? found : null;
      },
      { what: 'everybody to say the same', timeoutMs },
    );
    expect(sentences[0]).toMatch(/ takes over in about a second \(.*\); both slots survive\.$/);
  });

  test.for([1, 2, 3, 4, 5])('comes true, round %i', async (round) => {
    const { leader: old, others } = await untilUsual();
    await take('steady', old);
    const late = `late_${round}`;
    await declare(old, `slots.${late}=${JSON.stringify(decoded)}`);
    await delay(Math.random() * longestMs);
    since.set(late, rows.lastIssued());
    const said = await refereeOf(cluster()).killPrimary(old, others[0]);
    const killedAt = new Date();
    const leader = await untilWhole(cluster(), others);
    const justStarted = `select where pg_postmaster_start_time() > $1::timestamptz - interval '3 s'`;
    if (
      ![said.successor, ...said.or_else].includes(leader) &&
      (await serverOf(leader).query(justStarted, [killedAt])).length > 0
    )
      refereeOf(cluster()).expect({ exempt: { predictions: `${leader} was catching up after a restart` } });
    await untilRecorded(leader);

    const there = await serverOf(leader).query<{ id: string }>('select id from orders');
    const promised = said.standbys.find(({ member }) => member === leader)?.slots ?? [];
    // Of one that was being restarted nothing is said.
    if (leader === said.successor)
      expect(promised.map(({ slot }) => slot)).toEqual(expect.arrayContaining(['idle', 'steady']));
    for (const { slot, outcome } of promised) {
      if (outcome === 'goes_on' || outcome === 'repeats') {
        const all = await take(slot, leader);
        const wanted = there.map(({ id }) => Number(id)).filter((id) => id > (since.get(slot) ?? 0));
        expect(
          wanted.filter((id) => !all.has(id)),
          slot,
        ).toEqual([]);
      }
    }
    await declare(leader, `slots.${late}=null`);
    await cluster().member(old).agent.start();
  });
});
