import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Consumer } from '../../demo/consumer.ts';
import { longestGapMs, Writer } from '../../demo/writer.ts';
import { startedAt, timeoutMs, untilReady } from '../../support/cluster-state.ts';
import { slotkeeper, twoStandbys, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { extent } from '../../support/extent.ts';
import { completePostgres } from '../../support/majors.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../../support/managed-cluster.ts';
import { releases } from '../../support/released/recording.ts';
import { rowsThrough } from '../../support/rows-through.ts';
import { agentOf } from './agent-of.ts';
import { downgradeCheck } from './downgrade-check.ts';

const isLong = extent === 'long' || extent === 'release';
const named = process.env['SLOTKEEPER_UPGRADE_FROM'];
/** The versions that people have, as commits. CI has time only for the last release; longer runs take all from 0.2.0 on. */
const starts = named === undefined ? releases.slice(isLong ? releases.indexOf('a3254266') : -1) : [named];
const slot = 'orders';
const [postgres] = await completePostgres();

describe.each(starts)('from %s to this version, one host after the other', { timeout: 6 * timeoutMs }, (from) => {
  /** The first release does not handle SIGUSR2. */
  const needsPause = from.startsWith('498a554');
  /** The releases numbered 0.1.0 know only the basic lease. */
  const olderLease = /^(498a554|8279f3e)/.test(from) ? 'basic' : 'extended';
  const cluster = useCluster({
    members: twoStandbys,
    ha: 'manage',
    ...(postgres && { major: postgres.major }),
    dynamicConfig: {
      // The lease must outlast the restart of an agent on a loaded host.
      ttl: 90,
      synchronous_mode: true,
      slots: { [slot]: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } },
    },
  });
  const findPrimary = (): Promise<string | null> => cluster().primaryUrl();
  const writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 50 });
  const consumer = new Consumer({ slot, publication: 'orders', findPrimary });
  const rows = rowsThrough(writer, consumer);
  let older: string;

  beforeAll(async () => {
    older = await agentOf(from);
  }, 600_000);
  afterAll(async () => {
    await Promise.all([writer.stop(), consumer.stop()]);
  });

  const othersThan = (leader: string): readonly string[] =>
    [...cluster().members.keys()].filter((name) => name !== leader);

  /** `program`: that of an older version; by default this one. PostgreSQL runs on meanwhile. */
  async function replaceAgent(name: string, program?: string): Promise<void> {
    const { agent, server } = cluster().member(name);
    const before = await startedAt(server);
    if (needsPause) await slotkeeper(cluster().member(name), 'pause', '--wait');
    agent.process().signal(needsPause ? 'SIGTERM' : 'SIGUSR2');
    expect(await agent.process().exited).toEqual({ code: 0, signal: null });
    await agent.start(program);
    await untilWhole(cluster());
    if (needsPause) await slotkeeper(cluster().member(name), 'resume', '--wait');
    expect(await startedAt(server)).toBe(before);
  }

  /** All of it works, whichever versions are there. */
  async function untilAllIsWell(): Promise<void> {
    const leader = await untilWhole(cluster());
    await untilReady(cluster(), [slot], othersThan(leader), leader);
    await rows.untilMore(100);
    await rows.untilAllArrived();
  }

  async function untilLeaseIs(state: string): Promise<void> {
    await eventually(async () => (await cluster().read()).lease?.value?.state === state, {
      what: `the ${state} lease`,
      timeoutMs,
    });
  }

  test('the older version leads a cluster', async () => {
    for (const { agent } of cluster().members.values()) await agent.start(older);
    const leader = await untilWhole(cluster());
    const { server } = cluster().member(leader);
    await server.query('create table orders (id bigint primary key)');
    await server.query('create publication orders for table orders');
    writer.start();
    consumer.start();
    await untilAllIsWell();
  });

  test('one standby is upgraded, then the leader dies: a member of either version takes over', async () => {
    const leader = await untilWhole(cluster());
    const [first = '', ...others] = othersThan(leader);
    await replaceAgent(first);
    await untilAllIsWell();
    await untilStandbysAreSynchronous(cluster());
    const { agent, server } = cluster().member(leader);
    await Promise.all([agent.kill(), server.kill()]);
    await untilWhole(cluster(), [first, ...others]);
    await agent.start(older);
    await untilAllIsWell();
  });

  test('the rest follows, the leader last: no server is restarted', async () => {
    const leader = await untilWhole(cluster());
    const beganAt = performance.now();
    for (const name of [...othersThan(leader), leader]) await replaceAgent(name);
    console.info(`no row for ${Math.round(longestGapMs(writer.acknowledged, beganAt))} ms at most`);
    expect(await untilWhole(cluster())).toBe(leader);
    await untilLeaseIs('extended');
    await untilAllIsWell();
  });

  test('doctor names a setting that an older version would refuse, and its fix removes it', async () => {
    const member = cluster().member(await untilWhole(cluster()));
    await slotkeeper(member, 'edit-config', '--force', '--set', 'failover_slots.removal_grace=600');
    await expect(downgradeCheck(member, '0.1.0')).rejects.toMatchObject({
      output: expect.stringContaining('slotkeeper edit-config --set failover_slots.removal_grace=null') as string,
    });
    await slotkeeper(member, 'edit-config', '--force', '--set', 'failover_slots.removal_grace=null');
    for (const version of ['0.1.0', '0.2.0'])
      expect(await downgradeCheck(member, version)).toContain(`can be downgraded to ${version}`);
  });

  test('back to the older version, with a switchover between the two', async () => {
    const leader = await untilWhole(cluster());
    for (const name of othersThan(leader)) await replaceAgent(name, older);
    await untilLeaseIs(olderLease);
    await untilAllIsWell();
    const [candidate = ''] = await untilStandbysAreSynchronous(cluster());
    await slotkeeper(cluster().member(leader), 'switchover', '--candidate', candidate, '--force');
    expect(await untilWhole(cluster())).toBe(candidate);
    await replaceAgent(leader, older);
    await untilAllIsWell();
  });
});
