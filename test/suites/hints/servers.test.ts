import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { outlookOf } from '../../../src/cluster/outlook.ts';
import { emptyFolder } from '../../sandbox/base-backup.ts';
import type { SandboxMember } from '../../sandbox/cluster.ts';
import { timeoutMs, untilLeads, untilProblem, untilReady, untilSlots } from '../../support/cluster-state.ts';
import { memberSlots, slotkeeper, useCluster } from '../../support/cluster.ts';
import { drill } from '../../support/drill/command.ts';
import { damageSegment } from '../../support/drill/damaged-segment.ts';
import { inShellOf, nodes } from '../../support/hand-made-cluster.ts';
import { followHint, takeStep } from '../../support/hints/follow.ts';
import { untilProtected } from '../../support/hints/protected.ts';
import { forgetUndelivered, markRow, orders } from '../../support/hints/rows.ts';
import { typeOn } from '../../support/typed-fix.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

describe('hints that start, stop, promote or rebuild a server, with ha: observe', () => {
  const cluster = useCluster({ major: 18, members: nodes.slice(0, 2) });
  const node1 = (): SandboxMember => cluster().member('node1');
  const node2 = (): SandboxMember => cluster().member('node2');
  const stopped = { subject: 'server', found: /^cannot query/ };

  test('a stopped standby is started', async () => {
    await cluster().configure({ slots: { ...memberSlots(cluster()), orders } });
    await cluster().startAgents();
    await untilProtected(cluster(), 'node1', 'node2');
    await node2().server.stop();
    await followHint(cluster(), { steps: ['startStandby'], at: 'node2', ...stopped });
    await untilProtected(cluster(), 'node1', 'node2');
  });

  test('a stopped primary that has no successor is started', async () => {
    await node1().server.stop();
    await followHint(cluster(), { steps: ['startPrimary'], at: 'node1', ...stopped });
    await untilProtected(cluster(), 'node1', 'node2');
  });

  test('older_timeline: the later timeline is given up, and its server is rebuilt', async () => {
    await node1().server.stop();
    await node2().server.promote();
    await untilLeads(cluster(), 'node2');
    await node2().agent.stop();
    await node2().server.stop();
    await node1().server.start();
    await followHint(cluster(), {
      steps: ['forgetNewerTimeline', 'rebuildStandby'],
      at: 'node1',
      subject: 'older_timeline',
      runbook: { code: 'older_timeline', values: { namespace: 'service', scope: 'test', standby: 'node2' } },
      afterwards: () => node2().agent.start(),
    });
    await untilProtected(cluster(), 'node1', 'node2');
  });

  test('no leader: the standby is promoted, unless it belongs to another cluster', async () => {
    await node1().server.kill();
    // As after an upgrade of the primary alone, the scope has another cluster's identifier.
    const [path, own] = [`/v1/kv/${cluster().keys.initialize}`, (await cluster().read()).initialize?.value ?? ''];
    await cluster().consul.request('PUT', path, '1');
    await untilProblem(node2(), 'system_identifier');
    await expect.poll(async () => outlookOf(await cluster().read()).successor, { timeout: timeoutMs }).toBeNull();
    await expect(slotkeeper(node2(), 'promote')).rejects.toThrow(/was not promoted: .*another cluster/);
    await cluster().consul.request('PUT', path, own);
    await followHint(cluster(), { steps: ['promote'], at: 'node2', subject: 'leader' });
    await untilLeads(cluster(), 'node2');
  });

  test('the stopped former primary is rejoined', async () => {
    await followHint(cluster(), { steps: ['rejoin'], at: 'node1', ...stopped });
    await untilProtected(cluster(), 'node2', 'node1');
  });

  test('two_primaries: the promoted server stays, although the other one holds the leader key', async () => {
    await node1().server.promote();
    await markRow(cluster(), node1());
    await untilProblem(node2(), 'two_primaries');
    await followHint(cluster(), { steps: ['stopPrimary'], at: 'node2', subject: 'two_primaries' });
    await untilLeads(cluster(), 'node1');
  });

  test('older_timeline: a former primary that was started again is stopped', async () => {
    refereeOf(cluster()).expect({ exempt: { oneWritable: 'the test starts a former primary' } });
    await node1().agent.stop();
    await node2().server.start();
    await followHint(cluster(), {
      steps: ['stopPrimary'],
      at: 'node2',
      subject: 'older_timeline',
      afterwards: () => node1().agent.start(),
    });
    await untilLeads(cluster(), 'node1');
  });

  test('system_identifier: a restored dump replaces the cluster, and the other member is rebuilt', async () => {
    const { server } = node1();
    const dump = join(server.home, 'dump.sql');
    await inShellOf(server, `pg_dump --file='${dump}' '${server.connUrl()}'`);
    await server.stop();
    await emptyFolder(server.dataDir);
    await server.initialize();
    await server.start();
    await inShellOf(server, `psql -X -v ON_ERROR_STOP=1 --file='${dump}' '${server.connUrl()}'`);
    forgetUndelivered(cluster());
    // Once the scope has the new identifier, node2 reports the same problem with its own.
    const [control] = await server.query<{ id: string }>(
      'select system_identifier::text as id from pg_control_system()',
    );
    const found = new RegExp(`its system identifier is ${control?.id}`);
    await followHint(cluster(), { steps: ['forgetIdentity'], at: 'node1', subject: 'system_identifier', found });
    await untilLeads(cluster(), 'node1');
    await followHint(cluster(), {
      steps: ['moveDataAway', 'rebuildStandby'],
      at: 'node2',
      subject: 'system_identifier',
      take: {
        moveDataAway: async () => {
          await node2().server.stop();
          await rename(node2().server.dataDir, `${node2().server.dataDir}.old`);
        },
        // No unit starts this server, and the record of its last start has gone with the data.
        rebuildStandby: async (step) => {
          await expect(takeStep(cluster(), node2(), step)).rejects.toThrow(
            'start PostgreSQL as this host usually does',
          );
          await node2().server.start();
        },
      },
    });
    // A dump has no slots.
    await typeOn(cluster().sandbox, node1(), 'slotkeeper recreate-slot orders');
    await followHint(cluster(), { steps: ['acknowledgeLoss'], at: 'node1', subject: 'loss' });
    await untilProtected(cluster(), 'node1', 'node2');
  });

  test('drill_failed: the files of a copy that PostgreSQL synchronizes are deleted', async () => {
    const [primary, standby] = [node1().server, node2().server];
    await cluster().configure({ slots: { ...memberSlots(cluster()), orders, synced: { ...orders, failover: true } } });
    await untilSlots(standby, { has: ['synced'] });
    await untilReady(cluster(), ['synced'], ['node2'], 'node1');
    const file = await damageSegment(standby, primary);
    const place = { member: node2(), workDir: await cluster().sandbox.makeFolder('work', 'server') };
    expect(await drill(place, '--slot', 'synced', '--wait', '0')).toMatchObject({ code: 1 });
    await followHint(cluster(), {
      steps: ['pause', 'deleteSlotFiles', 'resume'],
      at: 'node2',
      subject: 'slots',
      found: /drill/,
      runbook: { code: 'drill_failed', values: { member: 'node2' } },
      first: async () =>
        writeFile(join(standby.dataDir, 'pg_wal', file), await readFile(join(primary.dataDir, 'pg_wal', file))),
      take: {
        deleteSlotFiles: async () => {
          await standby.stop();
          await rm(join(standby.dataDir, 'pg_replslot', 'synced'), { recursive: true });
          await standby.start();
        },
      },
    });
    await untilReady(cluster(), ['orders', 'synced'], ['node2'], 'node1');
  });

  test('not_promotable: a limit is raised on the standby', async () => {
    await node1().server.alterSystem({ max_connections: 70 });
    await node1().server.stop();
    await node1().server.start();
    await followHint(cluster(), { steps: ['alterSystem', 'restartServer'], at: 'node2', subject: 'not_promotable' });
    await untilProtected(cluster(), 'node1', 'node2');
  });
});
