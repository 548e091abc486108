import { rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { afterAll, describe, expect, test } from 'vitest';
import { slotkeeperScript, type SandboxMember } from '../../sandbox/cluster.ts';
import { freePort } from '../../sandbox/ports.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { oneStandby, useCluster } from '../../support/cluster.ts';
import { oneInCi } from '../../support/extent.ts';
import { commandsOfPage, Operator, type Tokens } from '../../support/firstday/operator.ts';
import { startTraffic, type Traffic } from '../../support/firstday/traffic.ts';
import { editFile } from '../../support/member-file.ts';
import { serviceChecks } from '../../support/services.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

const waiting = { timeout: 120_000, interval: 1_000 };

describe.each(oneInCi('last', [15, 18]))('the first day with ha: observe on PostgreSQL %i', (major) => {
  const cluster = useCluster({
    scope: 'shop',
    members: oneStandby,
    major,
    acl: true,
    consulClients: true,
    currentConsul: true,
  });
  const agents = new Map<string, SandboxProcess>();
  let operator: Operator;
  let tokens: Tokens;
  let traffic: Traffic | undefined;
  let isInstalled = false;
  const checks = () => operator.watch(cluster().member('beta'), tokens.reader);
  const untilChecks = (Status: string, text: RegExp) => {
    const check = { Status, Output: expect.stringMatching(text) as string };
    return expect.poll(checks, waiting).toMatchObject([check, check]);
  };
  afterAll(() => traffic?.stop());

  async function install(member: SandboxMember): Promise<void> {
    const { name, agent, consul, server } = member;
    const tokenFile = join(dirname(agent.configFile), 'agents.token');
    await writeFile(tokenFile, tokens.agent, { mode: 0o600 });
    await rm(agent.configFile);
    const place = `--consul ${consul.url} --port ${server.port} --connect-address 127.0.0.1 --token-file ${tokenFile}`;
    await operator.type(member, `slotkeeper init ${agent.configFile} --yes --scope shop --name ${name} ${place}`);
    // The hosts of this test share one address with other tests.
    const restapi = `127.0.0.1:${await freePort()}`;
    await editFile(member, (file) => Object.assign(file, { restapi: { listen: restapi } }));
    const args = [slotkeeperScript(), 'agent', agent.configFile];
    const logFile = join(dirname(agent.configFile), 'agent.log');
    agents.set(
      name,
      await cluster().sandbox.spawn({ name: `agent-${name}`, command: process.execPath, args, logFile }),
    );
  }

  test('the slot of an existing consumer is protected, or named as unprotected', async () => {
    const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
    await beta.server.follow(alpha.server, 'standby_1');
    await expect.poll(() => alpha.server.query(`select pg_drop_replication_slot('beta')`), waiting).toHaveLength(1);
    operator = await Operator.of(cluster());
    tokens = await operator.createTokens(alpha);
    await cluster().consul.request('PUT', '/v1/kv/service/billing/config', '{}');
    traffic = await startTraffic(alpha.server, () =>
      isInstalled ? operator.primaryUrl(tokens.reader) : Promise.resolve(alpha.server.connUrl()),
    );
    for (const member of [alpha, beta]) await install(member);
    isInstalled = true;
    if (major >= 16) await untilChecks('passing', /slot cdc survives/);
    else await untilChecks('warning', /Slot cdc would be lost.*slotkeeper edit-config/);
    refereeOf(cluster()).expect({ required: ['reportsAgree'] });
  });

  test('the hints of doctor leave nothing to report', async () => {
    await expect.poll(() => operator.followHints(), waiting).toEqual([]);
    await untilChecks('passing', /slot cdc survives/);
  });

  test('consul kv declares a slot, and Consul has the answer to each edit', async () => {
    const alpha = cluster().member('alpha');
    const [put = '', get = ''] = await commandsOfPage('slots.md', /^consul kv (?:put|get)/);
    const answer = async () => JSON.parse(await operator.type(alpha, get, tokens.reader)) as unknown;
    const untilJudged = (state: string) =>
      expect.poll(answer, waiting).toMatchObject({ keys: { 'config/slots/orders': { state } } });
    await operator.type(alpha, put.replace('"plugin"', '"plugin'), tokens.agent);
    await untilJudged('rejected');
    // The checks of shop-slots would wait 30 s for a correction.
    const texts = async () => (await serviceChecks(cluster().consul, 'shop')).map(({ Output }) => Output).join();
    await expect.poll(texts, waiting).toContain('config/slots/orders');

    await alpha.server.query('create database shop');
    await alpha.server.withClient((client) => client.query('create publication orders'), 'shop');
    await operator.type(alpha, put, tokens.agent);
    await untilJudged('accepted');
    await untilChecks('passing', /both slots survive/);
  });

  test('the checks name the standby to promote, and the consumer misses nothing', async () => {
    const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
    await traffic?.untilMore(80);
    await refereeOf(cluster()).takePromise();
    await traffic?.whenReplicatedTo(beta.server, () =>
      Promise.all([agents.get('alpha')?.kill(), alpha.server.kill(), alpha.consul.kill()]),
    );
    const ownText = async () => (await checks()).find(({ CheckID }) => CheckID.includes('beta'));
    await expect.poll(ownText, waiting).toMatchObject({
      Status: 'critical',
      Output: expect.stringContaining('run `slotkeeper promote` on beta') as string,
    });
    await operator.type(beta, 'slotkeeper promote');
    await traffic?.untilMore(40);
    await traffic?.untilAllArrived();
    await expect.poll(async () => (await ownText())?.Output, waiting).toContain('alpha: its agent is not in Consul');
    refereeOf(cluster()).expect({
      gapsIn: [],
      required: ['oneWritable', 'missesRecorded', 'slotsSurvive', 'reportsAgree'],
    });
  });
});
