// The routes by which a slot reaches another server. Each ends with a promotion and a comparison with the original slot.

import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { parseLsn } from '../../../src/domain/lsn.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { readSlotBackup } from '../../../src/slots/postgres/backup/slot-backup.ts';
import { takeBaseBackup } from '../../sandbox/base-backup.ts';
import type { MemberSpec, SandboxCluster } from '../../sandbox/cluster.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { signalProcess } from '../../sandbox/system.ts';
import { archiveAll, copyOwned, restoreSlots, unpackBackup } from '../backups/restored-server.ts';
import { timeoutMs, untilReady, untilSlots, untilVerdict } from '../cluster-state.ts';
import { cascade, oneStandby, slotkeeper, twoStandbys } from '../cluster.ts';
import { damageSegment } from '../drill/damaged-segment.ts';
import { eventually } from '../eventually.ts';
import { untilWhole } from '../managed-cluster.ts';
import {
  allSlots,
  backlogsOf,
  createSlots,
  database,
  expectBacklogs,
  filteredSlot,
  namesOf,
  plainSlots,
} from './consumers.ts';
import { everySlot, failOver, observedPair, untilTemplate } from './pair.ts';
import { recreated } from './recreated.ts';
import { subscriptions } from './subscriptions.ts';
import { restartpoint, Trial } from './trial.ts';
import { decodingSettings } from './workload.ts';

const alone = [{ name: 'alpha', upstream: null }];

/** The slots have a backlog when they are copied to a running standby. */
async function fileCopy(trial: Trial): Promise<void> {
  const pair = await observedPair(trial, 'file_copy');
  const { cluster, primary, standby } = pair;
  const slots = [...allSlots, filteredSlot];
  await createSlots(primary, slots);
  await trial.work(primary, slots, 3);
  await restartpoint(standby, primary);
  await cluster.member('beta').agent.start();
  await untilSlots(standby, { has: namesOf(slots) });
  await trial.work(primary, slots, trial.workload.random.int(0, 1));
  await failOver(pair, slots, 'file_copy');
}

/** Another tool, or an earlier release, has copied only the state files. */
async function foreignCopy(trial: Trial): Promise<void> {
  const pair = await observedPair(trial, 'file_copy', { restart: 'never' });
  const { cluster, primary, standby } = pair;
  const slots = allSlots.map((slot) => ({ ...slot, moves: false }));
  await createSlots(primary, slots);
  await trial.work(primary, slots, 2);
  await restartpoint(standby, primary);
  await standby.stop();
  for (const { name } of slots) {
    const folder = join('pg_replslot', name);
    await copyOwned(join(primary.dataDir, folder), join(standby.dataDir, folder));
  }
  await standby.start();
  await cluster.member('beta').agent.start();
  // Even a peek can move the restart position of an idle original, and the copy then cannot prove that it is of that slot.
  await untilReady(cluster, namesOf(slots), ['beta'], 'alpha');
  await failOver(pair, slots, 'file_copy');
}

/** The template is in another database, and the slots have a backlog when it is copied. */
async function template(trial: Trial): Promise<void> {
  const pair = await observedPair(trial, 'template', { template_databases: ['postgres'] });
  const { cluster, primary, standby } = pair;
  const slots = [...plainSlots, filteredSlot];
  const { agent } = cluster.member('beta');
  await agent.start();
  await untilTemplate(standby);
  await agent.kill();
  await createSlots(primary, slots);
  await trial.work(primary, slots, 2);
  await restartpoint(standby, primary);
  await agent.start();
  await trial.work(primary, slots, 2);
  await failOver(pair, slots, 'template');
}

/** PostgreSQL's copy becomes persistent only when its consumer has passed the point at which it was created. */
async function native(trial: Trial): Promise<void> {
  const pair = await observedPair(trial, 'native');
  const { cluster, primary, standby } = pair;
  const slots = plainSlots.filter(({ moves }) => moves);
  await createSlots(primary, slots);
  await trial.work(primary, slots, 1);
  await restartpoint(standby, primary);
  await cluster.member('beta').agent.start();
  await eventually(
    async () => (await standby.query('select from pg_replication_slots where synced')).length === slots.length,
    { what: 'the synchronisation to begin', timeoutMs },
  );
  await trial.workUntilReady(cluster, 'beta', primary, slots);
  await failOver(pair, slots, 'native');
}

/** The standby streams from another one, and crashes after its copies have moved. */
async function crashInCascade(trial: Trial): Promise<void> {
  const pair = await observedPair(trial, 'auto', { restart: 'allow' }, cascade);
  const { cluster, primary, standby } = pair;
  await createSlots(primary, allSlots);
  for (const name of ['beta', 'gamma']) await cluster.member(name).agent.start();
  await untilReady(cluster, namesOf(allSlots), ['beta', 'gamma'], 'alpha');
  await trial.work(primary, allSlots, 3);
  await restartpoint(standby, primary);
  await trial.work(primary, allSlots, 1);
  // After SIGKILL, a postmaster that its agent has restarted stays a zombie until init reaps it, and blocks the next start.
  await standby.stop('immediate');
  await standby.start();
  await trial.work(primary, allSlots, 1);
  await failOver(pair, allSlots);
}

/** The counterpart of the other routes: the agent calls the copy ready, the drill does not, and the promotion proves the drill right. */
async function missingWal(trial: Trial): Promise<void> {
  const { cluster, primary, standby } = await observedPair(trial, 'file_copy');
  const slots = plainSlots.filter(({ moves }) => !moves);
  await createSlots(primary, slots);
  await cluster.member('beta').agent.start();
  await untilReady(cluster, namesOf(slots), ['beta'], 'alpha');
  await trial.work(primary, slots, 1);
  const file = await damageSegment(standby, primary);
  const backlogs = await backlogsOf(primary, slots);
  const error = new RegExp(`invalid magic number 0000 in .*${file}`);
  const [found] = await trial.drill(cluster.member('beta'), primary, slots);
  expect([found?.outcome, found?.reason]).toEqual(['not_usable', expect.stringMatching(error)]);
  // If the workload has rewritten a catalog, the agent reads that WAL itself.
  await untilVerdict(
    cluster,
    'beta',
    slots[0]!.name,
    'not_ready',
    new RegExp(`${error.source}|could not rebuild pg_logical.mappings: the WAL at`),
  );
  for (const { agent } of cluster.members.values()) await agent.kill();
  await primary.kill();
  await standby.promote();
  await expect(expectBacklogs(standby, backlogs)).rejects.toThrow(error);
}

/** Catalogs are rewritten before and after the base backup. */
async function restore(trial: Trial): Promise<void> {
  const archive = await trial.sandbox.makeFolder('archive', 'server');
  const cluster = await trial.cluster({
    members: alone,
    settings: { archive_mode: true, archive_command: `cp %p ${archive}/%f` },
  });
  const { server, agent } = cluster.member('alpha');
  await trial.workload.createSchema(server);
  await createSlots(server, allSlots);
  await agent.start();
  await trial.work(server, allSlots, 2);
  const backup = join(server.home, 'backup');
  await server.withClient((client) => takeBaseBackup(client, trial.major, server.dataDir, backup));
  await trial.work(server, allSlots, 2);
  const backlogs = await backlogsOf(server, allSlots);
  await eventually(
    async () => {
      // A new note needs other WAL since the last one, and the consumers may have moved after the last write.
      await server.query(`select pg_logical_emit_message(true, 'filler', repeat('x', 1000))`);
      const noted = (await readSlotBackup(dataDirectory(server.dataDir)))?.slots ?? [];
      return backlogs.every(({ slot, from }) =>
        noted.some(({ name, state }) => name === slot.name && state.confirmedFlushLsn === parseLsn(from)),
      );
    },
    { what: 'a note of the present positions', timeoutMs },
  );
  await archiveAll(server);
  await agent.kill();
  await server.kill();
  const restored = await unpackBackup(trial.sandbox, backup, {
    name: 'restored',
    postgres: await findPostgres(trial.major),
    settings: { ...decodingSettings, restore_command: `cp ${archive}/%f %p` },
  });
  const { slots } = await restoreSlots(restored, '--beyond', backlogs[0]!.upTo);
  expect(slots.map(({ why }) => why)).toEqual(allSlots.map(() => null));
  await expectBacklogs(restored, backlogs);
}

/** Starts only alpha, with the schema and the slots. */
async function managed(
  trial: Trial,
  members: readonly MemberSpec[],
  more: Readonly<Record<string, unknown>> = {},
): Promise<SandboxCluster> {
  const cluster = await trial.cluster({ ha: 'manage', members, dynamicConfig: { failover_slots: everySlot, ...more } });
  const { agent, server } = cluster.member('alpha');
  await agent.start();
  await untilWritable(server);
  await trial.workload.createSchema(server);
  await createSlots(server, allSlots);
  await untilReady(cluster, namesOf(allSlots), ['alpha'], 'alpha');
  return cluster;
}

async function untilWritable(server: PostgresServer): Promise<void> {
  await eventually(() => server.query('create temporary table probe ()'), {
    what: `${server.name} to accept writes`,
    timeoutMs,
  });
}

async function switchOver(trial: Trial, cluster: SandboxCluster, from: string, to: string): Promise<void> {
  const backlogs = await backlogsOf(cluster.member(from).server, allSlots);
  await untilReady(cluster, namesOf(allSlots), [to], from);
  await restartpoint(cluster.member(to).server, cluster.member(from).server);
  await trial.expectPassedDrill(cluster.member(to), cluster.member(from).server, allSlots);
  await slotkeeper(cluster.member(from), 'switchover', '--candidate', to, '--force');
  await untilWritable(cluster.member(to).server);
  await expectBacklogs(cluster.member(to).server, backlogs);
}

/** The source of the clone is a standby that has no slots, and so has kept nothing for them. */
async function clone(trial: Trial): Promise<void> {
  const tags = { clonefrom: true, nofailover: true };
  const cluster = await managed(
    trial,
    twoStandbys.map((member) => (member.name === 'beta' ? { ...member, tags } : member)),
  );
  const primary = cluster.member('alpha').server;
  await cluster.member('beta').agent.start();
  await untilWhole(cluster, ['alpha', 'beta']);
  await trial.work(primary, allSlots, 3);
  await restartpoint(cluster.member('beta').server, primary);
  await cluster.member('gamma').agent.start();
  await switchOver(trial, cluster, 'alpha', 'gamma');
}

/** The slots go to a clone and return to the rewound primary. Their backlog spans three timelines. */
async function rewind(trial: Trial): Promise<void> {
  const cluster = await managed(trial, oneStandby);
  const [alpha, beta] = [cluster.member('alpha'), cluster.member('beta')];
  await trial.work(alpha.server, allSlots, 2);
  await beta.agent.start();
  await untilReady(cluster, namesOf(allSlots), ['beta'], 'alpha');
  const backlogs = await backlogsOf(alpha.server, allSlots);
  await beta.server.untilReplayed(alpha.server);
  // A rewrite that only alpha has.
  const [sender] = await alpha.server.query<{ pid: number }>('select pid from pg_stat_replication');
  signalProcess(sender!.pid, 'SIGSTOP');
  await alpha.server.query('vacuum full pg_enum', [], database);
  await Promise.all([alpha.agent.kill(), alpha.server.kill()]);
  await untilWritable(beta.server);
  await expectBacklogs(beta.server, backlogs);
  await trial.work(beta.server, allSlots, 1);
  await alpha.agent.start();
  await switchOver(trial, cluster, 'beta', 'alpha');
  expect(await alpha.agent.log()).toContain('Rewound the data');
}

/** A standby cluster starts to follow slots that have a backlog. */
async function secondSite(trial: Trial): Promise<void> {
  const east = (await managed(trial, alone, { slots: { west: { type: 'physical' } } })).member('alpha');
  const { host, port } = east.server;
  await untilSlots(east.server, { has: ['west'] });
  await trial.work(east.server, allSlots, 2);
  await trial.workload.finishPrepared(east.server);
  const west = await trial.cluster(
    {
      ha: 'manage',
      members: [{ name: 'gamma', upstream: null }],
      dynamicConfig: {
        standby_cluster: { host, port, primary_slot_name: 'west', follow_slots: true },
        failover_slots: { ...everySlot, restart: 'allow' },
      },
    },
    await openSandbox(),
  );
  const gamma = west.member('gamma');
  await gamma.agent.start();
  await untilReady(west, namesOf(allSlots), ['gamma'], 'gamma');
  // Unlike the older slots, these arrive by template.
  const later = trial.major < 16 ? [] : plainSlots.slice(0, 1).map((slot) => ({ ...slot, name: 'later' }));
  await createSlots(east.server, later);
  const slots = [...allSlots, ...later];
  await trial.work(east.server, slots, 1);
  const backlogs = await backlogsOf(east.server, slots);
  await restartpoint(gamma.server, east.server);
  await untilReady(west, namesOf(slots), ['gamma'], 'gamma');
  await trial.expectPassedDrill(gamma, east.server, slots);
  await Promise.all([east.agent.kill(), east.server.kill()]);
  await slotkeeper(gamma, 'promote-cluster', '--force');
  await untilWritable(gamma.server);
  await expectBacklogs(gamma.server, backlogs);
}

async function openSandbox(): Promise<Sandbox> {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  return sandbox;
}

/** `since`: the first major version on which the route is tested. */
export const routes = {
  'file copy': { since: 15, run: fileCopy },
  'foreign copy': { since: 16, run: foreignCopy },
  template: { since: 16, run: template },
  native: { since: 17, run: native },
  'recreated, file copy': { since: 15, run: (trial: Trial) => recreated(trial, 'file_copy') },
  'recreated, template': { since: 16, run: (trial: Trial) => recreated(trial, 'template') },
  'recreated, native': { since: 17, run: (trial: Trial) => recreated(trial, 'native') },
  // Before 16 the slot of a table that is catching up is reported, but not protected.
  subscriptions: { since: 16, run: subscriptions },
  'crash in a cascade': { since: 15, run: crashInCascade },
  'missing WAL': { since: 15, run: missingWal },
  restore: { since: 15, run: restore },
  clone: { since: 15, run: clone },
  rewind: { since: 15, run: rewind },
  'second site': { since: 15, run: secondSite },
} as const;

export type Route = keyof typeof routes;

export async function expectSameOutput(
  route: Route,
  major: number,
  seed: number,
  options: { readonly drills: boolean },
): Promise<void> {
  const trial = new Trial(await openSandbox(), major, seed, options);
  try {
    await routes[route].run(trial);
  } catch (error) {
    console.error(await trial.logs());
    throw error;
  }
}
