import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { untilSynchronous } from '../../support/cluster-state.ts';
import { oneStandby, useCluster } from '../../support/cluster.ts';
import { followHint, outputOf, takeStep } from '../../support/hints/follow.ts';
import { configureWith, startObserved, untilCopied, untilRow } from '../../support/hints/observed.ts';
import { orders } from '../../support/hints/rows.ts';

describe('hints that allow a restart, with ha: observe on PostgreSQL 15', () => {
  const cluster = useCluster({ major: 15, members: oneStandby });
  const forbidRestarts = () => configureWith(cluster(), {}, { failover_slots: { restart: 'never' } });

  test('restart_never', async () => {
    await forbidRestarts();
    await cluster().startAgents();
    await followHint(cluster(), {
      steps: ['allowRestart'],
      at: 'beta',
      subject: 'restart_never',
      afterwards: () => untilCopied(cluster(), 'orders'),
    });
  });

  test('slot_unprotected, while restarts are forbidden', async () => {
    await forbidRestarts();
    await cluster().member('alpha').server.query(`select pg_create_logical_replication_slot('own', 'pgoutput')`);
    await followHint(cluster(), {
      steps: ['declareSlot'],
      at: 'alpha',
      subject: 'slot_unprotected',
      afterwards: () => untilCopied(cluster(), 'orders', 'own'),
    });
  });

  test('restart_stops_commits', async () => {
    const alpha = cluster().member('alpha').server;
    const beta = cluster().member('beta').server;
    const startTime = () => beta.query('select pg_postmaster_start_time() as at');
    await alpha.alterSystem({ synchronous_standby_names: 'beta' });
    await untilSynchronous(alpha, ['beta']);
    for (let file = 0; file < 6; file += 1) await alpha.query('select txid_current(); select pg_switch_wal()');
    const startedAt = await startTime();
    await configureWith(cluster(), { own: { ...orders, plugin: 'pgoutput' }, late: orders });
    await followHint(cluster(), {
      steps: ['checkpoint', 'restartpoint'],
      at: 'beta',
      subject: 'restart_stops_commits',
      first: async () => expect(await startTime()).toEqual(startedAt),
      take: {
        restartpoint: async (step) => {
          await beta.untilReplayed(alpha);
          await takeStep(cluster(), cluster().member('beta'), step);
        },
      },
      afterwards: () => untilCopied(cluster(), 'late'),
    });
  });
});

describe('hints that give up a guarantee, with ha: observe', () => {
  const cluster = useCluster({ major: 17, members: oneStandby });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');
  const configureGate = (gate: Readonly<Record<string, unknown>>): Promise<void> =>
    configureWith(
      cluster(),
      { orders: { ...orders, failover: true } },
      { failover_slots: { standby_slot_names: ['beta'], ...gate } },
    );
  const untilGateIs = (list: string) =>
    untilRow(alpha().server, `select where current_setting('synchronized_standby_slots') = '${list}'`);

  beforeAll(() => startObserved(cluster()));

  test('config_deleted: the output of show-config restores the configuration', async () => {
    const before = (await cluster().read()).config?.value;
    await cluster().consul.request('DELETE', `/v1/kv/${cluster().keys.config}`);
    const file = join(await cluster().sandbox.makeFolder('saved'), 'config.yml');
    await followHint(cluster(), {
      steps: ['replaceConfig'],
      at: 'alpha',
      subject: 'config_deleted',
      first: async () => writeFile(file, (await outputOf(alpha(), ['show-config'])).stdout),
      take: {
        replaceConfig: (step) =>
          takeStep(cluster(), alpha(), { ...step, command: step.command!.replace('FILE', file) }),
      },
    });
    expect((await cluster().read()).config?.value?.slots).toEqual(before?.slots);
  });

  test('gate_waits without a limit', async () => {
    await configureGate({ standby_slots_grace: -1 });
    await untilGateIs('beta');
    await untilRow(alpha().server, `select from pg_replication_slots where slot_name = 'orders' and failover`);
    await beta().server.stop();
    await followHint(cluster(), {
      steps: ['limitGateGrace'],
      at: 'alpha',
      subject: 'gate_waits',
      afterwards: () => untilGateIs(''),
    });
  });

  test('gate_waits for a required number of standbys', async () => {
    await configureGate({ standby_slots_grace: 1, standby_slots_min_confirmed: 1 });
    await untilGateIs('beta');
    await followHint(cluster(), {
      steps: ['lowerGateCount'],
      at: 'alpha',
      subject: 'gate_waits',
      afterwards: () => untilGateIs(''),
    });
  });

  test('a member was removed on purpose', async () => {
    await beta().agent.stop();
    await followHint(cluster(), { steps: ['forgetMember'], at: 'alpha', subject: 'missing' });
  });
});

describe('hints for a setting of PostgreSQL 18, with ha: observe', () => {
  const cluster = useCluster({ major: 18, members: oneStandby });

  test('short_idle_timeout', async () => {
    await startObserved(cluster());
    await cluster().member('beta').server.alterSystem({ idle_replication_slot_timeout: '1min' });
    await followHint(cluster(), { steps: ['alterSystem', 'reloadServer'], at: 'beta', subject: 'short_idle_timeout' });
  });
});
