// What current releases of Consul answer differently from 1.8.7.

import { randomUUID } from 'node:crypto';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { refuseTakenName, TakenNameError } from '../../../src/agent/act/taken-name.ts';
import { checkReplacement } from '../../../src/commands/replacement.ts';
import { transferScope } from '../../../src/commands/upgrade/upgrade-keys.ts';
import { decodeAgentConfig } from '../../../src/config/agent.ts';
import { type ConsulClient, createConsulClient } from '../../../src/consul/client.ts';
import { encodeMember } from '../../../src/consul/codec/member.ts';
import { isAccessDenied } from '../../../src/consul/failure.ts';
import { memberKey, scopeKeys, type ScopeKeys } from '../../../src/consul/keys.ts';
import { clientConfig, clientOf } from '../../sandbox/consul-client.ts';
import { type Imitation, imitateCurrentConsul } from '../../sandbox/consul-imitation.ts';
import { type ConsulAgent, startConsul } from '../../sandbox/consul-server.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { freePort } from '../../sandbox/ports.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { aMember, aSelf } from '../../support/turns.ts';
import { freshScope, never, realClock, serve, sessionSpec } from './fixtures.ts';

const now = { index: 0, waitMs: 0, signal: never };
let sandbox: Sandbox;
let server: ConsulAgent;
let operator: ConsulClient;

beforeAll(async () => {
  sandbox = await Sandbox.open();
  server = await startConsul(sandbox, { consul: await findConsul(), current: true, mode: 'dev', acl: true });
  operator = clientOf(server.address, { token: server.token ?? null });
}, 120_000);
afterAll(async () => {
  operator.close();
  await sandbox.close();
});

/** A token that may write the scope's keys, except those below `denied`. */
async function tokenFor({ prefix }: ScopeKeys, denied = 'nothing/'): Promise<string> {
  const Name = `policy-${randomUUID()}`;
  const Rules = `key_prefix "${prefix}" { policy = "write" }\nkey_prefix "${denied}" { policy = "deny" }`;
  await server.request('PUT', '/v1/acl/policy', JSON.stringify({ Name, Rules }));
  const token = await server.request('PUT', '/v1/acl/token', JSON.stringify({ Policies: [{ Name }] }));
  return (JSON.parse(token) as { readonly SecretID: string }).SecretID;
}

/** A client whose token can be replaced, as by a reload. */
function rotatingClient(token: string, port = server.address.port): [ConsulClient, (token: string) => Promise<void>] {
  let config = clientConfig({ host: '127.0.0.1', port }, { token });
  const client = createConsulClient(config, () => config);
  onTestFinished(() => client.close());
  const offer = (next: string): Promise<void> => {
    config = { ...config, token: next };
    return client.credential.refresh();
  };
  return [client, offer];
}

/** For what only some releases, or only some configurations, answer: the imitation in front of any Consul. */
async function imitated(): Promise<[ConsulClient, Imitation]> {
  const imitation = await imitateCurrentConsul(server.ports.http, server.token);
  onTestFinished(() => imitation.close());
  return [rotatingClient(server.token ?? '', imitation.port)[0], imitation];
}

describe('a listing that ACLs have filtered', () => {
  test('is a denial if it is that of the own scope', async () => {
    const keys = freshScope();
    await operator.transact([{ verb: 'set', key: keys.config, value: '{}' }], never);
    const [client] = rotatingClient(await tokenFor(keys, keys.config));
    await expect(client.readPrefix(keys.prefix, now)).rejects.toSatisfy(isAccessDenied);
  });

  test('keeps a replacement token from being used', async () => {
    const keys = freshScope();
    await operator.transact([{ verb: 'set', key: keys.config, value: '{}' }], never);
    const [first, second] = [await tokenFor(keys), await tokenFor(keys)];
    const [client, offer] = rotatingClient(first);
    await client.readPrefix(keys.prefix, now);
    await client.readPrefix(keys.status, now);
    for (const denied of [keys.config, keys.leader]) {
      await offer(await tokenFor(keys, denied));
      expect(client.secretsInUse().token).toBe(first);
    }
    await offer(second);
    expect(client.secretsInUse().token).toBe(second);
  });
});

describe('the key validation of 1.21.5', () => {
  test('does not hide that the name of a member is taken', async () => {
    const [consul] = await imitated();
    const [keys, name] = [freshScope(), 'db 1:50%'];
    const rest = await serve(() => undefined);
    onTestFinished(() => void rest.close());
    const apiUrl = `http://127.0.0.1:${(rest.address() as AddressInfo).port}/patroni`;
    const value = encodeMember(aMember(name, { connUrl: 'postgres://127.0.0.1:1/postgres', apiUrl }));
    const session = await consul.createSession(sessionSpec(), never);
    await consul.transact([{ verb: 'lock', key: memberKey(keys, name), value, session }], never);
    await expect(refuseTakenName(aSelf(name, { ha: 'manage' }), keys, { consul, clock: realClock })).rejects.toThrow(
      TakenNameError,
    );
  });

  test('does not keep --replace from looking for the running agent', async () => {
    const [, { port }] = await imitated();
    const file = {
      scope: 'replaced',
      name: 'db 1:50%',
      consul: { host: `127.0.0.1:${port}`, token: server.token },
      postgresql: { data_dir: await sandbox.makeFolder('data'), listen: `127.0.0.1:${await freePort()}` },
    };
    const read = decodeAgentConfig(JSON.stringify(file), {});
    if ('problems' in read) throw new Error(read.problems.map(({ what }) => what).join('; '));
    await expect(checkReplacement(read.config, never)).rejects.toThrow(
      'no running agent of this server holds the Consul key service/replaced/members/db 1:50%',
    );
  });

  test.each(['my shop', 'shop:eu', '100%'])('is explained for the scope %s', async (scope) => {
    const [consul] = await imitated();
    await expect(consul.readPrefix(scopeKeys('service', scope).prefix, now)).rejects.toThrow(
      `Consul refuses the key prefix "service/${scope}/"`,
    );
  });
});

test('removing a check or a service that is already gone is no error', async () => {
  await expect(operator.deregisterCheck('gone', never)).resolves.toBeUndefined();
  await expect(operator.deregisterService('gone', never)).resolves.toBeUndefined();
});

describe('a rate limit', () => {
  test('is taken neither for an ended session nor for a refused transaction', async () => {
    const [consul, imitation] = await imitated();
    const session = await consul.createSession(sessionSpec(), never);
    const lock = [{ verb: 'lock', key: freshScope().leader, value: 'a', session }] as const;
    imitation.exceedRateLimit('write', 2);
    await expect(consul.renewSession(session, never)).rejects.toMatchObject({ statusCode: 503 });
    await expect(consul.transact(lock, never)).rejects.toMatchObject({ statusCode: 503 });
    expect(await consul.transact(lock, never)).toMatchObject({ kind: 'done' });
  });

  test('does not end a major upgrade', async () => {
    const [consul, imitation] = await imitated();
    const names = freshScope();
    const session = await consul.createSession(sessionSpec(), never);
    await consul.transact([{ verb: 'lock', key: names.leader, value: 'a', session }], never);
    await consul.transact([{ verb: 'set', key: names.initialize, value: 'old' }], never);
    imitation.exceedRateLimit('read', 1);
    imitation.exceedRateLimit('write', 1);
    const change = { from: 'old', to: 'new', keys: {}, session };
    await transferScope({ names, consul }, change, { err: () => undefined, stop: never });
    expect((await consul.readPrefix(names.initialize, now)).entries).toMatchObject([{ value: 'new' }]);
  });
});
