import { beforeAll, describe, test } from 'vitest';
import { timeoutMs, untilLeads } from '../../../support/cluster-state.ts';
import { oneStandby, useCluster } from '../../../support/cluster.ts';
import { eventually } from '../../../support/eventually.ts';
import { findingsOn, followHint } from '../../../support/hints/follow.ts';
import { configureWith, consumeUntilCopied, untilRow } from '../../../support/hints/observed.ts';
import { consume } from '../../../support/hints/rows.ts';
import { editFile } from '../../../support/member-file.ts';

describe('hints for an agent whose role is no superuser, with ha: observe', () => {
  const cluster = useCluster({ major: 17, members: oneStandby });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');
  const configure = (failoverSlots: Readonly<Record<string, unknown>> = {}) =>
    configureWith(cluster(), {}, { failover_slots: { restart: 'allow', ...failoverSlots } });

  beforeAll(async () => {
    await alpha().server.query('create role "the agent" login');
    await beta().server.untilReplayed(alpha().server);
    for (const member of [alpha(), beta()]) {
      await editFile(member, ({ postgresql }) => {
        postgresql.authentication['superuser'] = { username: 'the agent' };
      });
    }
    await configure();
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
  });

  // These are read on the standby, where the statements would fail.
  test('privilege_monitor', () =>
    followHint(cluster(), { steps: ['grantMonitor'], at: 'beta', subject: 'privilege_monitor' }));

  test('privilege_read_file', () =>
    followHint(cluster(), { steps: ['grantReadFile'], at: 'beta', subject: 'privilege_read_file' }));

  test('privilege_log_snapshot', () =>
    followHint(cluster(), { steps: ['grantLogSnapshot'], at: 'beta', subject: 'privilege_log_snapshot' }));

  test('privilege_switch_wal', () =>
    followHint(cluster(), { steps: ['grantSwitchWal'], at: 'beta', subject: 'privilege_switch_wal' }));

  test('the role may not check the configuration files', () =>
    followHint(cluster(), { steps: ['grantCheckFiles'], at: 'beta', subject: 'privileges' }));

  test('privilege_replication', () =>
    followHint(cluster(), { steps: ['grantReplication'], at: 'beta', subject: 'privilege_replication' }));

  test('hot_standby_feedback', () =>
    followHint(cluster(), {
      steps: ['alterSystem', 'reloadServer'],
      at: 'beta',
      subject: 'hot_standby_feedback',
      afterwards: () => consumeUntilCopied(cluster()),
    }));

  test('native_setting: dbname', async () => {
    await configure({ method: 'native' });
    // The standby keeps its method while the original needs older WAL or catalog rows than the copy holds.
    await eventually(
      async () => {
        await alpha().server.query('select pg_log_standby_snapshot()');
        await consume(cluster());
        return (await findingsOn(beta())).some(({ subject }) => subject === 'native_setting');
      },
      { what: 'the standby to attempt native synchronization', timeoutMs, intervalMs: 500 },
    );
    await followHint(cluster(), {
      steps: ['reloadServer'],
      at: 'beta',
      subject: 'native_setting',
      found: /needs dbname/,
      first: () =>
        beta().server.query(`alter system set primary_conninfo = '${alpha().server.conninfo('beta')} dbname=postgres'`),
    });
  });

  test('native_setting: sync_replication_slots', () =>
    followHint(cluster(), {
      steps: ['alterSystem', 'reloadServer'],
      at: 'beta',
      subject: 'native_setting',
      afterwards: () =>
        untilRow(beta().server, `select from pg_replication_slots where slot_name = 'orders' and synced`),
    }));

  test('gate_setting', async () => {
    await configure({ method: 'native', standby_slot_names: 'all' });
    await followHint(cluster(), {
      steps: ['grantAlterSystem'],
      at: 'alpha',
      subject: 'gate_setting',
      afterwards: () => untilRow(alpha().server, `select where current_setting('synchronized_standby_slots') = 'beta'`),
    });
  });
});
