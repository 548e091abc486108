import { afterAll, describe, expect, test } from 'vitest';
import { currentStatus } from '../../../src/cluster/members.ts';
import { leaderName } from '../../../src/domain/cluster.ts';
import { templatesSince } from '../../../src/slots/view/method.ts';
import { Consumer } from '../../demo/consumer.ts';
import { Writer } from '../../demo/writer.ts';
import { timeoutMs, untilReady, untilSlots } from '../../support/cluster-state.ts';
import { type ClusterUnderTest, oneStandby, slotkeeper, useCluster } from '../../support/cluster.ts';
import { countEvent } from '../../support/event-cost.ts';
import { eventually } from '../../support/eventually.ts';
import { completePostgres } from '../../support/majors.ts';
import { primaryByRest, untilStandbysAreSynchronous, untilWhole } from '../../support/managed-cluster.ts';
import { Proxy } from '../../support/proxy.ts';
import { rowsThrough } from '../../support/rows-through.ts';

/** The standby cluster has a leader, which has published what it knows of the slots. */
function untilLed(cluster: ClusterUnderTest, without: readonly string[] = []): Promise<string> {
  return eventually(
    async () => {
      const keys = await cluster.read();
      const leader = leaderName(keys);
      if (leader === null || without.includes(leader)) throw new Error(`the leader is ${leader ?? 'nobody'}`);
      if (currentStatus(keys)?.extras?.remote === undefined) throw new Error(`${leader} says nothing of the slots`);
      return leader;
    },
    { what: 'a leader of the standby cluster', timeoutMs },
  );
}

async function untilCopied(cluster: ClusterUnderTest): Promise<void> {
  const leader = await untilLed(cluster);
  await untilReady(cluster, ['orders'], [...cluster.members.keys()], leader);
}

/** A whole data centre dies while rows are written and read; the other one, with a Consul of its own, takes its place. */
describe.each(await completePostgres())(
  'the loss of a site, PostgreSQL $version',
  { timeout: 6 * timeoutMs },
  ({ major }) => {
    const slots = { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } };
    const east = useCluster({
      ha: 'manage',
      major,
      members: oneStandby,
      dynamicConfig: { synchronous_mode: true, slots: { ...slots, west: { type: 'physical' } } },
    });
    /** What is between the two sites. */
    let link: Proxy | undefined;
    const west = useCluster(async () => {
      await east().startAgents();
      const { port } = east().member(await untilWhole(east())).server;
      link = await Proxy.to({ host: '127.0.0.1', port });
      return {
        ha: 'manage',
        major,
        members: [
          { name: 'gamma', upstream: null },
          { name: 'delta', upstream: 'gamma' },
        ],
        dynamicConfig: {
          standby_cluster: { ...link.address, primary_slot_name: 'west', follow_slots: true },
          postgresql: { parameters: { max_slot_wal_keep_size: '2GB' } },
          // Below PostgreSQL 16 a primary follows what is declared.
          ...(major < templatesSince ? { slots } : {}),
        },
      };
    });
    const findPrimary = async (): Promise<string | null> =>
      (await primaryByRest(east())) ?? (await primaryByRest(west()));
    const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 100 });
    const consumer = new Consumer({ slot: 'orders', publication: 'orders', findPrimary, remembers: true });
    const rows = rowsThrough(writer, consumer);
    afterAll(async () => {
      await Promise.all([writer.stop(), consumer.stop(), link?.close()]);
    });

    test('its standby cluster has what its consumers need', async () => {
      const { server } = east().member(await untilWhole(east()));
      await untilSlots(server, { has: ['orders', 'west'] });
      await server.query('create table orders (id bigint primary key, text text)');
      await server.query('create publication orders for table orders');
      await west().startAgents();
      writer.start();
      consumer.start();
      await rows.untilMore(100);
      await untilCopied(west());
      await rows.untilMore(300);
    });

    test('and has it again after a failover there', async () => {
      const old = east().member(await untilWhole(east()));
      await untilStandbysAreSynchronous(east());
      await Promise.all([old.agent.kill(), old.server.kill()]);
      const left = [...east().members.keys()].filter((name) => name !== old.name);
      const { port } = east().member(await untilWhole(east(), left)).server;
      link?.leadTo({ host: '127.0.0.1', port });
      await old.agent.start();
      await untilWhole(east());
      // The other site may have diverged. Its rewind removes copies, so `ready` counts only on the new timeline.
      const timelines = async () => [...(await west().read()).members.values()].map(({ value }) => value?.timeline);
      await expect.poll(timelines, { timeout: timeoutMs }).toEqual([2, 2]);
      await untilCopied(west());
      await rows.untilMore(100);
      await rows.untilAllArrived();
      expect((await west().read()).slotHistory?.value ?? []).toEqual([]);
      for (const { agent } of west().members.values())
        await eventually(async () => (await agent.log()).includes('skipped WAL must not invalidate a slot'), {
          what: 'the WAL reserve',
          timeoutMs,
        });
    });

    test('once that is promoted, the consumer goes on, misses nothing later, and what is lost is on record', async ({
      task,
    }) => {
      // The link goes first: the consumer reads on, and the other site hears nothing of it.
      await link?.refuse();
      await rows.untilMore(200);
      await rows.untilAllArrived();
      const { members, consul } = east();
      const count = countEvent(writer, consumer);
      await Promise.all([...members.values()].flatMap(({ agent, server }) => [agent.kill(), server.kill()]));
      await consul.kill();
      // Who leads next has heard nothing of the other site itself.
      const first = west().member(await untilLed(west()));
      await Promise.all([first.agent.kill(), first.server.kill()]);
      const leader = await untilLed(west(), [first.name]);
      const before = new Map(writer.acknowledged);
      const read = consumer.rows;
      await slotkeeper(west().member(leader), 'promote-cluster', '--force');
      await first.agent.start();
      const { server } = west().member(await untilWhole(west()));
      const survived = new Set(
        (await server.query<{ id: string }>('select id from orders')).map(({ id }) => Number(id)),
      );
      const lost = [...before].filter(([row]) => !survived.has(row));
      const entry = await eventually(async () => (await west().read()).slotHistory?.value?.at(-1), {
        what: 'the record of the promotion',
        timeoutMs,
      });
      console.info(`${before.size} rows acknowledged, ${lost.length} of them gone with the site`);
      expect(lost.length).toBeGreaterThanOrEqual(200);
      expect(lost.every(([row]) => read.has(row))).toBe(true);
      expect(entry.gaps).toEqual([]);
      // All of them were written after the moment that the record names, but for what was on its way then.
      const heardAtMs = Date.parse(entry.formerSite?.heardAt ?? '') - performance.timeOrigin;
      expect(Math.min(...lost.map(([, atMs]) => atMs))).toBeGreaterThan(heardAtMs - 1_000);
      expect(await slotkeeper(west().member('gamma'), 'slots', '--history')).toContain('The other site was last seen');

      await rows.untilMore(300);
      const gone = new Set(lost.map(([row]) => row));
      const method = major < templatesSince ? 'file_copy' : 'template';
      const what = { event: 'a site is lost, the other is promoted', postgres: `${major}`, method };
      const { missing } = await count.end(task, what, gone);
      expect(missing).toBe(0);
    });

    test('the site that comes back is told first whom it follows, and never accepts writes', async () => {
      const { port } = west().member(await untilWhole(west())).server;
      const follows = { host: '127.0.0.1', port, primary_slot_name: 'east', follow_slots: true };
      await slotkeeper(west().member('gamma'), 'edit-config', '--force', '--set', 'slots.east.type=physical');
      await east().consul.start();
      const set = `standby_cluster=${JSON.stringify(follows)}`;
      await slotkeeper(east().member('alpha'), 'edit-config', '--force', '--set', set);
      const agents = [...east().members.values()].map(({ agent }) => agent);
      const logged = await Promise.all(agents.map((agent) => agent.log()));
      await east().startAgents();
      await untilCopied(east());
      const entry = await eventually(
        async () => (await east().read()).slotHistory?.value?.find(({ leader }) => leader === 'standby_cluster'),
        { what: 'the report of the former primary', timeoutMs },
      );
      expect(entry.undone?.map(({ slot }) => slot) ?? entry.unverified?.slots).toEqual(['orders']);
      for (const [index, agent] of agents.entries())
        expect((await agent.log()).slice(logged[index]?.length)).not.toMatch(
          /is the primary now|Started PostgreSQL as the primary/,
        );
    });

    test('the sites change back in order, and the one to promote knows that the other is demoted', async () => {
      const { port } = east().member(await untilLed(east())).server;
      const follows = ['--host', '127.0.0.1', '--port', `${port}`, '--primary-slot-name', 'west', '--follow-slots'];
      await slotkeeper(west().member(await untilWhole(west())), 'demote-cluster', '--force', ...follows);
      const isDemoted = async () => currentStatus(await east().read())?.extras?.remote?.isDemoted === true;
      await eventually(isDemoted, { what: 'the answer of a standby', timeoutMs });
      await slotkeeper(east().member(await untilLed(east())), 'promote-cluster', '--force');
      await untilCopied(west());
      await rows.untilMore(100);
    });
  },
);
