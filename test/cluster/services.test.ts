import { describe, expect, test } from 'vitest';
import { assess } from '../../src/cluster/assessment.ts';
import { textOf } from '../../src/domain/hints/hint.ts';
import { slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { passingInstances, serviceChecks } from '../support/services.ts';

const waiting = { timeout: 40_000, interval: 200 };
const dynamicConfig = { slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } } };

describe.each(['observe', 'manage'] as const)('Consul services with ha: %s', (ha) => {
  const cluster = useCluster({
    members: [{ name: 'alpha', upstream: null }],
    major: 15,
    ha,
    dynamicConfig,
    settings: { max_slot_wal_keep_size: '1MB' },
  });

  test('a lost slot turns <scope>-slots critical, and the primary stays in service', async () => {
    const { consul, server } = cluster().member('alpha');
    if (ha === 'observe') await cluster().configure(dynamicConfig);
    await cluster().startAgents();
    await expect.poll(() => passingInstances(consul, 'test', 'primary'), waiting).toEqual(['test/alpha']);
    await eventually(
      async () => {
        await server.query(`select pg_logical_emit_message(true, 'test', 'x')`);
        await server.query('select pg_switch_wal()');
        await server.query('checkpoint');
        return (await serviceChecks(consul, 'test')).some(
          ({ CheckID, Output }) => CheckID === 'test/alpha:slots' && Output.includes('orders: lost'),
        );
      },
      { what: 'the check to name the lost slot', timeoutMs: waiting.timeout, intervalMs: 500 },
    );
    expect(await passingInstances(consul, 'test', 'primary')).toEqual(['test/alpha']);
    expect(await passingInstances(consul, 'test', 'master')).toEqual(['test/alpha']);
    await expect.poll(() => serviceChecks(consul, 'test-slots'), waiting).toMatchObject([{ Status: 'critical' }]);
  });

  test('a stopped agent withdraws both services', async () => {
    const { consul, agent } = cluster().member('alpha');
    await agent.stop();
    expect(JSON.parse(await consul.request('GET', '/v1/agent/services'))).toEqual({});
  });
});

describe('a lost slot that is no longer needed', () => {
  const cluster = useCluster({
    members: [{ name: 'alpha', upstream: null }],
    major: 17,
    settings: { max_slot_wal_keep_size: '1MB', wal_keep_size: 0 },
  });

  test.each([
    ['search', false],
    ['orders', true],
  ])('%s is no longer reported after the steps in the hint (declared: %s)', async (slot, isDeclared) => {
    const alpha = cluster().member('alpha');
    const published = async () => (await cluster().read()).status?.value?.extras;
    if (isDeclared) await cluster().configure(dynamicConfig);
    else {
      await alpha.server.query(`select pg_create_logical_replication_slot($1, 'test_decoding')`, [slot]);
      await cluster().startAgents();
    }
    await expect.poll(async () => (await published())?.logical.has(slot), waiting).toBe(true);
    const isLostAfterMoreWal = async () => {
      await alpha.server.query(`select pg_logical_emit_message(true, 'test', 'x'), pg_switch_wal()`);
      await alpha.server.query('checkpoint');
      return (await published())?.lost.has(slot);
    };
    await expect.poll(isLostAfterMoreWal, { ...waiting, interval: 500 }).toBe(true);

    const concerns = async () => assess(await cluster().read()).concerns.filter(({ names }) => names?.includes(slot));
    const hint = textOf((await concerns()).find(({ subject }) => subject === 'lost slot')?.fix ?? '');
    const [, command = '', statement = ''] = /no longer needed.*`slotkeeper (.+?)`.*`(SELECT .+?)`/.exec(hint) ?? [];
    expect(command, hint).toContain(slot);
    if (isDeclared) await slotkeeper(alpha, 'edit-config', '--force', '--set', `slots.${slot}=null`);
    const printed = await slotkeeper(alpha, ...command.split(' '), '--force');
    await alpha.server.query(statement);
    await expect.poll(async () => (await published())?.logical.size, waiting).toBe(0);
    expect((await published())?.lost.size).toBe(0);
    const [acknowledgement = ''] = /acknowledge-loss \d+/.exec(printed) ?? [];
    await slotkeeper(alpha, ...acknowledgement.split(' '));
    await expect.poll(concerns, waiting).toEqual([]);
  });
});
