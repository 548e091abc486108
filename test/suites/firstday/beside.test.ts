import process from 'node:process';
import { afterAll, describe, expect, test } from 'vitest';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { oneStandby, useCluster } from '../../support/cluster.ts';
import { commandsOfPage, Operator, type Tokens } from '../../support/firstday/operator.ts';
import { startTraffic, type Traffic } from '../../support/firstday/traffic.ts';
import { editFile } from '../../support/member-file.ts';
import { patroniOf, writeCommonFile, type Manager } from '../../support/patroni/agent.ts';
import { startBeside } from '../../support/patroni/beside.ts';
import { fetchPatroni } from '../../support/patroni/fetch.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

const waiting = { timeout: 120_000, interval: 1_000 };
const ignored = [
  { name: 'barman', type: 'physical' },
  { name: 'cdc', type: 'logical' },
];

describe.each([15, 18])('the first day beside Patroni on PostgreSQL %i', (major) => {
  const cluster = useCluster({
    scope: 'shop',
    members: oneStandby,
    major,
    acl: true,
    currentConsul: true,
    // The sandbox then leaves the servers to a manager.
    ha: 'manage',
    agentUser: 'server',
    dynamicConfig: {
      ttl: 20,
      loop_wait: 2,
      retry_timeout: 3,
      ignore_slots: ignored,
      postgresql: { use_slots: true, parameters: { wal_level: 'logical' } },
    },
  });
  const patronis = new Map<string, Manager>();
  const agents = new Map<string, SandboxProcess>();
  let operator: Operator;
  let tokens: Tokens;
  let traffic: Traffic | undefined;
  const checks = () => operator.watch(cluster().member('beta'), tokens.reader);
  const untilChecks = (Status: string, text: RegExp) => {
    const check = { Status, Output: expect.stringMatching(text) as string };
    return expect.poll(checks, waiting).toMatchObject([check, check]);
  };
  afterAll(() => traffic?.stop());

  /** Patroni and slotkeeper read one file, so its token has the policies of both. */
  async function commonToken(): Promise<string> {
    const { consul } = cluster();
    const Rules = 'session_prefix "" { policy = "write" }';
    await consul.request('PUT', '/v1/acl/policy', JSON.stringify({ Name: 'patroni', Rules }));
    const Policies = [{ Name: 'patroni' }, { Name: 'slotkeeper-shop' }];
    return (
      JSON.parse(await consul.request('PUT', '/v1/acl/token', JSON.stringify({ Policies }))) as { SecretID: string }
    ).SecretID;
  }

  test('the slot of an existing consumer is not called safe', async () => {
    const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
    operator = await Operator.of(cluster());
    tokens = await operator.createTokens(alpha);
    const [token, patroni] = [await commonToken(), await fetchPatroni()];
    for (const member of [alpha, beta]) {
      await writeCommonFile(member);
      await editFile(member, (file) => {
        delete file.ha;
        Object.assign(file.consul, { token, register_service: true, service_check_interval: '1s' });
      });
      patronis.set(member.name, patroniOf(cluster().sandbox, patroni, member));
      await patronis.get(member.name)?.start();
      await expect.poll(async () => (await fetch(`${member.agent.restUrl}/health`)).status, waiting).toBe(200);
    }
    traffic = await startTraffic(alpha.server, () => operator.primaryUrl(tokens.reader));
    agents.set('alpha', await startBeside(cluster().sandbox, alpha));
    await expect.poll(async () => (await checks())[0]?.Output, waiting).toContain('beta: Patroni can promote it');
    agents.set('beta', await startBeside(cluster().sandbox, beta));
    await untilChecks('warning', /Slot cdc would be lost/);
    refereeOf(cluster()).expect({ required: ['reportsAgree'] });
  });

  test("the hints of doctor protect it, and keep Patroni's ignore_slots", async () => {
    for (const member of cluster().members.values()) {
      const asked = (await operator.doctor(member)).map(
        ({ advice }) => /pre_promote to `(.+?)`/.exec(advice ?? '')?.[1],
      );
      const hook = asked.find(Boolean)!.replace('slotkeeper', `${process.execPath} ${slotkeeperScript()}`);
      await editFile(member, ({ postgresql }) => (postgresql['pre_promote'] = hook));
      expect((await fetch(`${member.agent.restUrl}/reload`, { method: 'POST' })).status).toBe(202);
    }
    await expect.poll(() => operator.followHints(), waiting).toEqual([]);
    await untilChecks('passing', /slot cdc survives/);
    const config = await operator.type(cluster().member('alpha'), 'consul kv get service/shop/config', tokens.reader);
    expect(JSON.parse(config)).toMatchObject({ ignore_slots: expect.arrayContaining(ignored) as unknown });
  });

  test('consul kv declares a slot', async () => {
    const alpha = cluster().member('alpha');
    await alpha.server.query('create database shop');
    await alpha.server.withClient((client) => client.query('create publication orders'), 'shop');
    const [put = ''] = await commandsOfPage('slots.md', /^consul kv put/);
    await operator.type(alpha, put, tokens.agent);
    if (major < 16) {
      // Such a copy restarts Patroni's standby, which needs the operator's permission.
      await untilChecks('warning', /Slot orders would be lost/);
      await expect.poll(() => operator.followHints(), waiting).toEqual([]);
    }
    await untilChecks('passing', /both slots survive/);
  });

  test('Patroni fails over, and the consumer misses nothing', async () => {
    await traffic?.untilMore(80);
    await refereeOf(cluster()).takePromise();
    await traffic?.whenReplicatedTo(cluster().member('beta').server, () =>
      Promise.all([
        agents.get('alpha')?.kill(),
        patronis.get('alpha')?.kill(),
        cluster().member('alpha').server.kill(),
      ]),
    );
    const ownText = async () => (await checks()).find(({ CheckID }) => CheckID.includes('beta'))?.Output;
    await expect
      .poll(ownText, waiting)
      .toMatch(/^(?=[^]*If the primary \(beta\) died now)[^]*alpha: its agent is not in Consul/);
    await traffic?.untilMore(40);
    await traffic?.untilAllArrived();
    refereeOf(cluster()).expect({
      gapsIn: [],
      required: ['oneWritable', 'missesRecorded', 'slotsSurvive', 'reportsAgree'],
    });
  });
});
