import { readFile } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import type { Hint } from '../../src/domain/hints/hint.ts';
import { writeOwned } from '../sandbox/base-backup.ts';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { timeoutMs, untilAllRun, untilLeads, untilReady } from '../support/cluster-state.ts';
import { slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { initdbDefaults, makeByHand, nodes, replicationPassword } from '../support/hand-made-cluster.ts';
import { takeStep } from '../support/hints/follow.ts';

interface Warning {
  readonly hint?: Hint;
  readonly needed_for?: string;
  readonly member: string | null;
  readonly found: string;
  readonly advice: string;
}

const names = nodes.map(({ name }) => name);
const orders = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };

describe.each([15, 18])('a manual failover of a hand-made cluster on %i', { timeout: 3 * timeoutMs }, (major) => {
  const cluster = useCluster({ members: nodes, major, settings: initdbDefaults });
  const member = (name: string): SandboxMember => cluster().member(name);
  let passfile = '';

  /** Rejects if doctor exits with another status than 0. */
  async function warningsOn(name: string): Promise<readonly Warning[]> {
    const printed = await slotkeeper(member(name), 'doctor', '--json');
    expect(printed).not.toContain(replicationPassword);
    const { findings } = JSON.parse(printed) as { findings: (Warning & { subject: string; state: string })[] };
    return findings.filter(({ subject, state }) => subject === 'manual failover' && state !== 'ok');
  }

  async function follow({ advice, hint }: Warning): Promise<void> {
    const [, line, file] = /put the line (\S+) first in (\S+),/.exec(advice) ?? [];
    if (line !== undefined) {
      expect(file).toBe(passfile);
      const text = await readFile(passfile, 'utf8');
      await writeOwned(passfile, `${line.replace('<password>', replicationPassword)}\n${text}`);
    }
    for (const step of hint?.steps ?? []) await takeStep(cluster(), member('node1'), step);
  }

  /** Writes a row and consumes it, until the slot is ready on these standbys. */
  async function consumeUntilReady(primary: string, standbys: readonly string[]): Promise<void> {
    const { server } = member(primary);
    await eventually(
      async () => {
        await server.query('insert into t default values');
        await server.query('checkpoint');
        await server.query(`select count(*) from pg_logical_slot_get_changes('orders', null, null)`);
        const { members } = await cluster().read();
        return standbys.every((name) => members.get(name)?.value?.slots.get('orders')?.verdict.kind === 'ready');
      },
      { what: `orders to be ready on ${standbys.join(' and ')}`, timeoutMs, intervalMs: 500 },
    );
    await untilReady(cluster(), ['orders'], standbys, primary);
  }

  test('doctor names what is missing, and one round of its fixes supplies it', async () => {
    passfile = await makeByHand(cluster());
    await member('node1').server.query('create table t (id serial)');
    await cluster().configure({ slots: { orders } });
    await cluster().startAgents();
    await consumeUntilReady('node1', ['node2', 'node3']);

    const first = await warningsOn('node1');
    const found = first.map((warning) => warning.found).join('\n');
    expect(found).toContain(
      'node1 (for node1) on node2 and node3; standby_a (for node2) on node3; standby_b (for node3) on node2',
    );
    expect(found).toMatch(/could not stream from node2 as repl: .*pg_hba\.conf/);
    expect(found).toContain('wal_keep_size is 0');
    // From 18 on, initdb enables data checksums.
    expect(found.includes('wal_log_hints')).toBe(major < 18);
    expect(first.find((warning) => warning.found.includes('wal_keep_size'))).toMatchObject({
      needed_for: 'rejoin',
      state: 'warning',
    });
    for (const warning of first) await follow(warning);
    await untilAllRun(cluster());
    await consumeUntilReady('node1', ['node2', 'node3']);

    for (const name of names)
      await eventually(async () => (await warningsOn(name)).length === 0, {
        what: `no warning on ${name}`,
        timeoutMs,
      });
  });

  test('the page ends with every standby streaming and the slot ready', async () => {
    const [node1, node2, node3] = [member('node1').server, member('node2').server, member('node3').server];
    await node2.untilReplayed(node1);
    await node3.untilReplayed(node1);
    await node1.kill();
    await slotkeeper(member('node2'), 'promote');
    await slotkeeper(member('node3'), 'rejoin');
    await untilLeads(cluster(), 'node2');
    await consumeUntilReady('node2', ['node3']);

    await slotkeeper(member('node1'), 'rejoin', '--force');
    await consumeUntilReady('node2', ['node1', 'node3']);
    const streams = `select slot_name, usename from pg_stat_replication join pg_replication_slots on pid = active_pid
      where state = 'streaming' order by 1`;
    expect(await node2.query(streams)).toEqual([
      { slot_name: 'node1', usename: 'repl' },
      { slot_name: 'standby_b', usename: 'repl' },
    ]);
    await eventually(async () => (await warningsOn('node2')).length === 0, { what: 'no warning', timeoutMs });

    // The new primary's own slot has no client now, and must not retain WAL on the standbys.
    const [end] = await node2.query<{ lsn: string }>('select pg_current_wal_lsn() as lsn');
    const behind = `select slot_name from pg_replication_slots where slot_type = 'physical' and restart_lsn < $1`;
    await eventually(async () => (await node3.query(behind, [end?.lsn])).length === 0, {
      what: 'the physical slots on node3 to advance',
      timeoutMs,
    });
  });
});
