import { appendFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../../sandbox/run.ts';
import {
  timeoutMs,
  untilLeads,
  untilNoProblem,
  untilProblem,
  untilReady,
  untilSlots,
} from '../../../support/cluster-state.ts';
import { oneStandby, slotkeeper, twoStandbys, useCluster } from '../../../support/cluster.ts';
import { eventually } from '../../../support/eventually.ts';
import { removeWal, suspendPostmaster, whileStreaming } from '../../../support/hints/faults.ts';
import { followHint } from '../../../support/hints/follow.ts';
import { configureWith, startObserved, untilCopied, untilRow } from '../../../support/hints/observed.ts';
import { untilProtected } from '../../../support/hints/protected.ts';
import { orders } from '../../../support/hints/rows.ts';
import { untilWhole } from '../../../support/managed-cluster.ts';
import { editFile } from '../../../support/member-file.ts';

describe('hints for a faulty server, with ha: observe', { timeout: 5 * timeoutMs }, () => {
  const cluster = useCluster({ major: 18, members: oneStandby, settings: { wal_keep_size: 0 } });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');

  beforeAll(() => startObserved(cluster()), 3 * timeoutMs);

  test("consumer_not_admitted: the standby's pg_hba.conf lacks a line, has changed, or has an error", async () => {
    await alpha().server.query('create role cdc login replication');
    await configureWith(cluster(), { cdc: orders });
    await untilCopied(cluster(), 'cdc');
    const file = join(beta().server.dataDir, 'pg_hba.conf');
    const original = await readFile(file, 'utf8');
    const untilAdmitted = async (): Promise<void> => {
      await untilNoProblem(beta(), 'consumer_not_admitted');
      await run(join(beta().server.binDir, 'psql'), [
        '-Xc',
        'IDENTIFY_SYSTEM',
        `host=127.0.0.1 port=${beta().server.port} user=cdc dbname=postgres replication=database`,
      ]);
    };
    await whileStreaming(alpha().server, { user: 'cdc', slot: 'cdc' }, async () => {
      await writeFile(file, 'local all all trust\nhost all,replication postgres 127.0.0.1/32 trust\n');
      await beta().server.query('select pg_reload_conf()');
      await followHint(cluster(), {
        steps: ['reloadServer'],
        at: 'beta',
        subject: 'consumer_not_admitted',
        found: /does not admit it/,
        first: () => appendFile(file, 'host all all 127.0.0.1/32 trust\n'),
      });
      await untilAdmitted();

      // A change counts only in a later second than the last reload.
      await untilRow(beta().server, `select where now() > pg_conf_load_time() + '1.1 s'`);
      await writeFile(file, original);
      await followHint(cluster(), {
        steps: ['reloadServer'],
        at: 'beta',
        subject: 'consumer_not_admitted',
        found: /has changed here/,
      });
      await untilAdmitted();

      await appendFile(file, 'host all all 127.0.0.1/32 trusty\n');
      await beta().server.query('select pg_reload_conf()');
      await followHint(cluster(), {
        steps: ['reloadServer'],
        at: 'beta',
        subject: 'consumer_not_admitted',
        found: /has an error here/,
        first: () => writeFile(file, original),
      });
      await untilAdmitted();
    });
    await slotkeeper(alpha(), 'edit-config', '--force', '--set', 'slots.cdc=null');
    await untilSlots(alpha().server, { lacks: ['cdc'] });
  });

  /** Starts the stopped standby, which needs WAL that is gone, and follows its hint. */
  async function rebuildStarvedStandby(words: string): Promise<void> {
    await beta().server.start();
    await expect
      .poll(() => beta().server.logTail(), { timeout: timeoutMs })
      .toMatch(/already been removed|invalidated/);
    // An idle leader delays the report by ttl.
    const write = () => alpha().server.query(`select pg_logical_emit_message(true, 'filler', '')`);
    await eventually(
      async () => {
        await write();
        return (await cluster().read()).members.get('beta')?.value?.extras?.problems.includes('no_stream');
      },
      { what: 'no_stream', timeoutMs: 2 * timeoutMs, intervalMs: 1_000 },
    );
    await followHint(cluster(), {
      steps: ['rebuildStandby'],
      at: 'beta',
      subject: 'no_stream',
      first: (advice) => expect(Promise.resolve(advice)).resolves.toContain(words),
    });
    await untilProtected(cluster(), 'alpha', 'beta');
  }

  test('no_stream: the primary has removed WAL that the standby lacks', async () => {
    await beta().server.stop();
    await removeWal(cluster());
    await rebuildStarvedStandby('if the leader has removed the required WAL');
  });

  test("no_stream: the standby's slot is invalidated", async () => {
    await beta().server.stop();
    await alpha().server.alterSystem({ max_slot_wal_keep_size: '96MB' });
    await removeWal(cluster(), 'beta');
    await alpha().server.alterSystem({ max_slot_wal_keep_size: null });
    await rebuildStarvedStandby('the leader has removed');
  });

  test('server_broken: a primary that hangs is killed, replaced and rejoined', async () => {
    await untilProtected(cluster(), 'alpha', 'beta');
    await suspendPostmaster(alpha().server);
    await followHint(cluster(), {
      steps: ['stopPrimary', 'promote'],
      at: 'beta',
      subject: 'server_broken',
      first: (advice) => expect(Promise.resolve(advice)).resolves.toContain('kill all its processes'),
      take: {
        stopPrimary: async () => {
          await expect(alpha().server.stop('immediate', 1_000)).rejects.toThrow('did not stop');
          await alpha().server.kill();
        },
      },
      afterwards: async () => {
        await untilLeads(cluster(), 'beta');
        await followHint(cluster(), {
          steps: ['rejoin'],
          at: 'alpha',
          subject: 'server',
          found: /^cannot query/,
        });
      },
    });
    await untilProtected(cluster(), 'beta', 'alpha');
  });

  test('not_taken_over: the primary is lost after only the standby has changed to ha: manage', async () => {
    await alpha().agent.stop();
    await beta().agent.stop();
    await editFile(alpha(), (file) => {
      file.ha = 'manage';
      file.postgresql['pgpass'] = join(alpha().server.home, 'pgpass');
    });
    await alpha().agent.start();
    await untilProblem(alpha(), 'not_taken_over');
    await beta().server.kill();
    await followHint(cluster(), { steps: ['failover'], at: 'alpha', subject: 'not_taken_over' });
    expect(await untilWhole(cluster(), ['alpha'])).toBe('alpha');
  });
});

describe('hints after a change of roles, with ha: observe', { timeout: 5 * timeoutMs }, () => {
  const cluster = useCluster({ major: 17, members: twoStandbys, settings: { hot_standby_feedback: true } });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');
  const gamma = () => cluster().member('gamma');

  beforeAll(async () => {
    await configureWith(cluster(), { cdc: orders });
    await cluster().startAgents();
    await untilProtected(cluster(), 'alpha', 'beta');
    await untilCopied(cluster(), 'cdc');
  }, 3 * timeoutMs);

  test('native_stuck: a standby that has become a cascading one is repointed', async () => {
    await configureWith(cluster(), { cdc: orders, synced: { ...orders, failover: true } });
    await untilRow(gamma().server, 'select from pg_replication_slots where synced and not temporary');
    await gamma().server.follow(beta().server);
    await followHint(cluster(), { steps: ['repoint'], at: 'gamma', subject: 'native_stuck' });
    await untilProtected(cluster(), 'alpha', 'gamma');
    await untilReady(cluster(), ['synced'], ['gamma'], 'alpha');
  });

  test("consumers_ahead: the agent's role is allowed to switch WAL files", async () => {
    await alpha().server.query('create role agent login replication in role pg_monitor');
    await untilProtected(cluster(), 'alpha', 'beta');
    await beta().agent.stop();
    await editFile(beta(), ({ postgresql }) => {
      postgresql.authentication['superuser'] = { username: 'agent' };
    });
    await beta().server.stop();
    const [read] = await alpha().server.query<{ lsn: string }>(
      `select pg_logical_emit_message(true, 'lost', repeat('x', 4000000))::text as lsn`,
    );
    await alpha().server.stop();
    await beta().server.start();
    await beta().server.promote();
    await beta().agent.start();
    await untilLeads(cluster(), 'beta');
    const hasPassed = `select where pg_current_wal_lsn() >= '${read!.lsn}'`;
    // The consumer returns with the position that it has reached on the former primary.
    await whileStreaming(beta().server, { user: 'postgres', slot: 'cdc', from: read!.lsn }, async () => {
      await followHint(cluster(), {
        steps: ['grantSwitchWal'],
        at: 'beta',
        subject: 'consumers_ahead',
        first: async () => expect(await beta().server.query(hasPassed)).toEqual([]),
        afterwards: () => untilRow(beta().server, hasPassed),
      });
    });
  });
});
