import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { timeoutMs, untilLeads, untilNoProblem, untilProblem } from '../../../support/cluster-state.ts';
import { oneStandby, useCluster } from '../../../support/cluster.ts';
import { eventually } from '../../../support/eventually.ts';
import { findingsOn, followHint, followHintInOutput } from '../../../support/hints/follow.ts';
import { configureWith, consumeUntilCopied, untilCopied, untilRow } from '../../../support/hints/observed.ts';
import { consume, markRow, orders } from '../../../support/hints/rows.ts';

describe('hints that change a setting, with ha: observe', () => {
  const cluster = useCluster({ major: 17, members: oneStandby });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');
  const untilStreamsThrough = (slot: string) =>
    untilRow(alpha().server, `select from pg_replication_slots where slot_name = '${slot}' and active`);

  test('restart_never: a heartbeat lets the consumer of an old slot advance', async () => {
    await alpha().server.query(`select pg_create_logical_replication_slot('orders', 'test_decoding')`);
    await markRow(cluster());
    await configureWith(cluster());
    await cluster().startAgents();
    await followHint(cluster(), {
      steps: ['writeHeartbeat'],
      at: 'beta',
      subject: 'restart_never',
      afterwards: async () => {
        await consume(cluster());
        await untilCopied(cluster(), 'orders');
      },
    });
  });

  test('slots_ignored', async () => {
    await configureWith(cluster(), {}, { ignore_slots: [{ type: 'logical' }] });
    await alpha().server.query(`select pg_create_logical_replication_slot('own', 'pgoutput')`);
    await followHint(cluster(), {
      steps: ['stopIgnoringSlots'],
      at: 'alpha',
      subject: 'slots_ignored',
      afterwards: () => untilCopied(cluster(), 'own'),
    });
  });

  test('a value in the configuration is too small', async () => {
    await configureWith(cluster(), {}, { loop_wait: 0 });
    await untilProblem(alpha(), 'config_invalid');
    await followHintInOutput(cluster(), {
      steps: ['correctSetting'],
      at: 'alpha',
      printedBy: ['show-config'],
      untilOver: () => untilNoProblem(alpha(), 'config_invalid'),
    });
  });

  test('primary_slot_name', async () => {
    await beta().server.alterSystem({ primary_slot_name: '' });
    await followHint(cluster(), {
      steps: ['alterSystem', 'reloadServer'],
      at: 'beta',
      subject: 'primary_slot_name',
      afterwards: () => untilStreamsThrough('beta'),
    });
  });

  test('no_stream: the physical slot does not exist', async () => {
    await beta().server.alterSystem({ primary_slot_name: 'renamed' });
    await eventually(
      async () => {
        // The standby reports the problem once it falls behind.
        await alpha().server.query(`select pg_logical_emit_message(true, 't', repeat('x', 100000))`);
        return (await findingsOn(beta())).some(({ subject }) => subject === 'no_stream');
      },
      { what: 'beta to fall behind', timeoutMs, intervalMs: 1_000 },
    );
    await followHint(cluster(), {
      steps: ['createPhysicalSlot'],
      at: 'beta',
      subject: 'no_stream',
      afterwards: () => untilStreamsThrough('renamed'),
    });
    await beta().server.alterSystem({ primary_slot_name: 'beta' });
    await untilStreamsThrough('beta');
    await alpha().server.query(`select pg_drop_replication_slot('renamed')`);
  });

  test('a standby would refuse a replication login, and its pg_hba.conf has no final newline', async () => {
    await alpha().server.query(`alter role postgres password 'secret'`);
    await beta().server.alterSystem({ primary_conninfo: `${alpha().server.conninfo('beta')} password=secret` });
    await writeFile(join(beta().server.dataDir, 'pg_hba.conf'), 'local all all trust\nhost all all 127.0.0.1/32 trust');
    await beta().server.query('select pg_reload_conf()');
    await followHint(cluster(), {
      steps: ['admitLogin', 'reloadServer'],
      at: 'alpha',
      subject: 'manual failover',
      found: /could not stream from beta/,
      afterwards: async () => {
        expect(await beta().server.query('select error from pg_hba_file_rules where error is not null')).toEqual([]);
      },
    });
  });

  test('a subscription confirms rows before the synchronous standby has them', async () => {
    await alpha().server.query('create database shop');
    const subscribe = `create subscription "From HQ" connection 'host=127.0.0.1 port=${alpha().server.port}' publication p with (connect = false)`;
    await alpha().server.query(subscribe, [], 'shop');
    await alpha().server.alterSystem({ synchronous_standby_names: 'beta' });
    await followHint(cluster(), { steps: ['synchronizeSubscription'], at: 'alpha', subject: 'subscription' });
    await alpha().server.alterSystem({ synchronous_standby_names: null });
  });

  test("gate_waits: somebody else's list names a slot that no standby uses", async () => {
    await alpha().server.query(`select pg_create_logical_replication_slot('marked', 'pgoutput', false, false, true)`);
    await alpha().server.alterSystem({ synchronized_standby_slots: 'beta,alpha' });
    await followHint(cluster(), { steps: ['alterSystem', 'reloadServer'], at: 'alpha', subject: 'gate_waits' });
    expect(await alpha().server.query('show synchronized_standby_slots')).toEqual([
      { synchronized_standby_slots: 'beta' },
    ]);
  });

  test('gate_not_enforced', async () => {
    await configureWith(cluster(), {}, { failover_slots: { standby_slot_names: 'all' } });
    await followHint(cluster(), {
      steps: ['useNativeMethod'],
      at: 'alpha',
      subject: 'gate_not_enforced',
      afterwards: () => untilCopied(cluster(), 'orders'),
    });
  });
});

describe('hints for a new cluster, with ha: observe on PostgreSQL 18', () => {
  const cluster = useCluster({ major: 18, members: oneStandby, consulConfig: { session_ttl_min: '20s' } });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');

  beforeAll(async () => {
    await beta().server.follow(alpha().server, false);
    const drop = `select pg_drop_replication_slot('beta')`;
    await eventually(() => alpha().server.query(drop), { what: 'beta to leave its slot', timeoutMs });
    await cluster().configure({ slots: { orders } });
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
  });

  test('session_ttl', () => followHint(cluster(), { steps: ['setTtl'], at: 'alpha', subject: 'session_ttl' }));

  test('primary_slot_name, where the physical slot does not exist yet', () =>
    followHint(cluster(), {
      steps: ['declarePhysicalSlots', 'alterSystem', 'reloadServer'],
      at: 'beta',
      subject: 'primary_slot_name',
      afterwards: () => consumeUntilCopied(cluster()),
    }));

  test('the next primary would lack a physical slot', () =>
    followHint(cluster(), {
      steps: ['declarePhysicalSlots'],
      at: 'alpha',
      subject: 'manual failover',
      found: /physical slots are missing/,
    }));

  test('output_plugin_refused', async () => {
    await beta().server.alterSystem({ output_plugin_libraries: 'pgoutput' });
    await followHint(cluster(), {
      steps: ['alterSystem', 'reloadServer'],
      at: 'beta',
      subject: 'output_plugin_refused',
      afterwards: () => untilCopied(cluster(), 'orders'),
    });
    expect(await beta().server.query('show output_plugin_libraries')).toEqual([
      { output_plugin_libraries: 'pgoutput, test_decoding' },
    ]);
  });
});
