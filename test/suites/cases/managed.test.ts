import { describe, expect, test } from 'vitest';
import { hasWrittenBack, isWrittenBack } from '../../../src/turn/snapshot-restore.ts';
import { timeoutMs } from '../../support/cluster-state.ts';
import { listedProblems, twoStandbys, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { untilWhole } from '../../support/managed-cluster.ts';

const quick = { ttl: 30, loop_wait: 2, retry_timeout: 3 };

/** What happens to Consul, and to the data, behind the back of a cluster that slotkeeper leads. */
describe('operators and a cluster that slotkeeper leads', () => {
  const cluster = useCluster({ members: twoStandbys, major: 15, ha: 'manage', dynamicConfig: quick });
  const serverOf = (name: string) => cluster().member(name).server;
  const rowsOn = async (name: string): Promise<number> =>
    (await serverOf(name).query<{ rows: number }>('select count(*)::int as rows from orders'))[0]?.rows ?? 0;

  /** The members that say they accept writes. */
  async function writable(): Promise<readonly string[]> {
    const names = [...cluster().members.keys()];
    const answers = await Promise.all(
      names.map((name) =>
        serverOf(name)
          .query<{ off: boolean }>('select not pg_is_in_recovery() as off')
          .catch(() => []),
      ),
    );
    return names.filter((_, at) => answers[at]?.[0]?.off === true);
  }

  /** Until the cluster is whole again no two servers accept writes. */
  async function untilWholeAgain(): Promise<string> {
    const watch = { isOver: false };
    const watching = (async () => {
      while (!watch.isOver) expect((await writable()).length).toBeLessThan(2);
    })();
    const leader = await untilWhole(cluster()).finally(() => (watch.isOver = true));
    await watching;
    return leader;
  }

  test('three members that start at the same moment make one cluster, and no problem stays', async () => {
    await Promise.all([...cluster().members.values()].map(({ agent }) => agent.start()));
    const leader = await untilWhole(cluster());
    await serverOf(leader).query('create table orders (id int)');
    await eventually(async () => (await listedProblems(cluster().member(leader))).length === 0, {
      what: 'no problem to be listed',
      timeoutMs,
    });
  });

  test('an older snapshot of Consul is restored after a failover: every acknowledged row is there', async () => {
    const { consul } = cluster();
    const snapshotUrl = `http://${consul.address.host}:${consul.address.port}/v1/snapshot`;
    const first = await untilWhole(cluster());
    const snapshot = await (await fetch(snapshotUrl)).arrayBuffer();
    const { agent, server } = cluster().member(first);
    await Promise.all([agent.kill(), server.kill()]);
    const others = [...cluster().members.keys()].filter((name) => name !== first);
    const second = await untilWhole(cluster(), others);
    await agent.start();
    await untilWhole(cluster());
    await serverOf(second).query('insert into orders select generate_series(1, 100)');
    const answer = await fetch(snapshotUrl, { method: 'PUT', body: snapshot });
    expect(answer.ok).toBe(true);
    // The old keys name the first one, whose session is long gone.
    await eventually(async () => (await cluster().read()).leader !== null, { what: 'a leader', timeoutMs });
    const leader = await untilWholeAgain();
    expect(await rowsOn(leader)).toBe(100);

    // Once more, in a pause and without the leader's agent: only the other members can keep the pause.
    const setPause = (pause: boolean): Promise<unknown> =>
      fetch(`http://${consul.address.host}:${consul.address.port}/v1/kv/${cluster().keys.config}`, {
        method: 'PUT',
        body: JSON.stringify({ ...document, pause }),
      });
    const untilPauseIs = (pause: boolean): Promise<unknown> =>
      eventually(
        async () => [...(await cluster().read()).members.values()].every(({ value }) => value?.pause === pause),
        {
          what: `every member to report pause: ${pause}`,
          timeoutMs,
        },
      );
    const document = JSON.parse((await cluster().read()).configText ?? '') as object;
    await setPause(true);
    await untilPauseIs(true);
    await cluster().member(leader).agent.kill();
    expect((await fetch(snapshotUrl, { method: 'PUT', body: snapshot })).ok).toBe(true);
    await eventually(
      async () => {
        const { config, configText } = await cluster().read();
        return isWrittenBack(config) && configText?.includes('"pause":true') === true;
      },
      { what: 'the pause to be written back', timeoutMs },
    );
    await cluster().member(leader).agent.start();
    await eventually(async () => !hasWrittenBack(await cluster().read()), {
      what: 'the leader to write its keys again',
      timeoutMs,
    });
    await setPause(false);
    await untilPauseIs(false);
    expect(await untilWholeAgain()).toBe(leader);
  });

  test('the keys are deleted while the others are away and behind: the leader goes on, and they follow it', async () => {
    const leader = await untilWhole(cluster());
    const others = [...cluster().members.values()].filter(({ name }) => name !== leader);
    for (const { agent, server } of others) {
      await agent.stop();
      await server.stop();
    }
    await serverOf(leader).query('insert into orders select generate_series(101, 200)');
    await cluster().consul.request('DELETE', `/v1/kv/${cluster().keys.prefix}?recurse`);
    await eventually(async () => (await cluster().read()).leader?.value === leader, {
      what: `${leader} to lead again`,
      timeoutMs,
    });
    for (const { agent } of others) await agent.start();
    expect(await untilWholeAgain()).toBe(leader);
    expect(await rowsOn(leader)).toBe(200);
  });
});
