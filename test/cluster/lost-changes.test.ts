import { mkdir, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { unacknowledgedLosses } from '../../src/cluster/losses.ts';
import { currentStatus } from '../../src/cluster/members.ts';
import { parseLsn } from '../../src/domain/lsn.ts';
import { signalProcess } from '../sandbox/system.ts';
import { timeoutMs, untilReady } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { newestManagedMajor } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';

const major = await newestManagedMajor();

describe('changes that a consumer or the cluster has lost', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    ha: 'manage',
    major,
    members: oneStandby,
  });
  const until = <T>(what: string, check: () => Promise<T | undefined | false>) =>
    eventually(check, { what, timeoutMs });

  test('are unknown after a failover, until the former primary has read its slots', async () => {
    await cluster().startAgents();
    const old = cluster().member(await untilWhole(cluster()));
    const next = cluster().member(old.name === 'alpha' ? 'beta' : 'alpha');
    await old.server.query('create table orders (id int)');
    const declaration = 'slots.orders={type: logical, database: postgres, plugin: test_decoding}';
    await slotkeeper(old, 'edit-config', '--force', '--set', declaration, '--set', 'failover_slots.restart=allow');
    await untilReady(cluster(), ['orders'], [next.name], old.name);
    await old.server.query('checkpoint');
    await next.server.untilReplayed(old.server);

    // A directory in its place keeps the skip from being recorded.
    const note = join(next.server.dataDir, 'slotkeeper.skip');
    await mkdir(note);

    // As in a partition, neither Consul nor the standby learns of what follows.
    const [sender] = await old.server.query<{ pid: number }>('select pid from pg_stat_replication');
    for (const pid of [sender!.pid, old.agent.process().pid]) signalProcess(pid, 'SIGSTOP');
    await old.server.query('insert into orders values (1)');
    const changes = await old.server.query<{ lsn: string }>(
      `select lsn from pg_logical_slot_get_changes('orders', null, null)`,
    );
    await old.server.query('checkpoint');
    await old.server.kill();
    await old.agent.kill();

    await untilWhole(cluster(), [next.name]);
    const entry = async () => (await cluster().read()).slotHistory?.value?.find(({ timeline }) => timeline === 2);
    await until('the record of the promotion', entry);
    await until('the warning', async () => (await next.agent.log()).includes('could not record the WAL skip'));
    await rmdir(note);
    expect(await next.server.query('select id from orders')).toEqual([]);
    expect(await slotkeeper(next, 'slots', '--history', '-f', 'tsv')).toMatch(/\torders\t.*\tunknown\t/);

    await old.agent.start();
    const [undone] = await until('the report of the former primary', async () => (await entry())?.undone);
    const read = parseLsn(changes.at(-1)!.lsn)!;
    expect(undone?.slot).toBe('orders');
    expect(undone?.from).toBeLessThan(read);
    expect(undone?.to).toBeGreaterThanOrEqual(read);
    expect((await entry())?.unverified).toBeUndefined();
    await untilWhole(cluster());
  });

  test('recreate-slot recreates a lost slot once', async () => {
    const leader = cluster().member(await untilWhole(cluster()));
    const lose = async (): Promise<void> => {
      await until('the drop', () => leader.server.query(`select pg_drop_replication_slot('orders')`));
      await until('the loss', async () => currentStatus(await cluster().read())?.extras?.lost.has('orders'));
    };
    await lose();
    expect(await slotkeeper(leader, 'recreate-slot', 'orders', '--force')).toContain('Now take a new snapshot');
    const gaps = (await cluster().read()).slotHistory?.value?.flatMap((entry) => entry.gaps);
    expect(gaps?.at(-1)).toMatchObject({ slot: 'orders', to: expect.any(BigInt) as bigint });
    await lose();
    expect(await slotkeeper(leader, 'slots')).toContain('slotkeeper recreate-slot');
    expect(await leader.server.query(`select 1 from pg_replication_slots where slot_name = 'orders'`)).toEqual([]);
  });

  test('stay CRITICAL until each is acknowledged, with the command or in Consul', async () => {
    const leader = cluster().member(await untilWhole(cluster()));
    const gapsInMetrics = async (): Promise<string | undefined> => {
      const metrics = await (await fetch(`${leader.agent.restUrl}/metrics`)).text();
      return /^slotkeeper_slot_unacknowledged_gaps\{.*slot="orders".*\} (\d+)/m.exec(metrics)?.[1];
    };
    const advice = await slotkeeper(leader, 'recreate-slot', 'orders', '--force');
    const [first, second] = unacknowledgedLosses(await cluster().read()).map(({ id }) => String(id));
    expect(advice).toContain(`slotkeeper acknowledge-loss ${second}`);
    await expect.poll(gapsInMetrics, { timeout: timeoutMs }).toBe('2');

    await slotkeeper(leader, 'acknowledge-loss', first!);
    await expect.poll(gapsInMetrics, { timeout: timeoutMs }).toBe('1');
    await expect(slotkeeper(leader, 'status', '--check')).rejects.toThrow(/CRITICAL - the consumer of orders lost/);

    await cluster().consul.request('PUT', `/v1/kv/${cluster().keys.acknowledgedLoss}`, second);
    await expect.poll(gapsInMetrics, { timeout: timeoutMs }).toBeUndefined();
    expect(await slotkeeper(leader, 'status')).not.toContain('not acknowledged');
  });
});
