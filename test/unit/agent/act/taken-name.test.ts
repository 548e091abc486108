import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { refuseTakenName, TakenNameError } from '../../../../src/agent/act/taken-name.ts';
import { systemClock } from '../../../../src/agent/ports.ts';
import { encodeMember } from '../../../../src/consul/codec/member.ts';
import { memberKey, scopeKeys } from '../../../../src/consul/keys.ts';
import type { ConsulPort, KvEntry } from '../../../../src/consul/port.ts';
import type { Member } from '../../../../src/domain/cluster.ts';
import { aMember, aSelf } from '../../../support/turns.ts';

const keys = scopeKeys('service', 'main');
const self = aSelf('alpha', { ha: 'manage' });
let listener: Server;
let apiUrl: string;

beforeEach(async () => {
  listener = createServer((socket) => void socket.on('error', () => undefined).resume());
  await new Promise<void>((resolve) => listener.listen(0, '127.0.0.1', resolve));
  apiUrl = `https://127.0.0.1:${(listener.address() as AddressInfo).port}/patroni`;
});
afterEach(async () => {
  if (listener.listening) await new Promise((resolve) => listener.close(resolve));
});

/** What becomes of a start while the key of our name says this. */
async function starting(over: Partial<Member>, entry: Partial<KvEntry> = {}): Promise<void> {
  const key = memberKey(keys, self.name);
  const value = encodeMember(aMember('alpha', { connUrl: 'postgres://elsewhere:5432/postgres', apiUrl, ...over }));
  const readPrefix: ConsulPort['readPrefix'] = () =>
    Promise.resolve({
      index: 1,
      entries: [{ key, value, createIndex: 1, modifyIndex: 1, session: 's', ...entry }],
    });
  await refuseTakenName(self, keys, { consul: { readPrefix }, clock: systemClock });
}

test('a name under which another agent answers is taken', async () => {
  await expect(starting({})).rejects.toThrow(TakenNameError);
  await expect(starting({})).rejects.toThrow(`'alpha'`);
});

test('also one for the same server, by its own word: this is a copy of its machine', async () => {
  const answer = (name: string): void => {
    rest.removeAllListeners('request');
    rest.on('request', (_, response) => response.end(JSON.stringify({ patroni: { name, scope: self.scope } })));
  };
  const rest = createHttpServer();
  await new Promise<void>((resolve) => rest.listen(0, '127.0.0.1', resolve));
  const own = { connUrl: self.connUrl, apiUrl: `http://127.0.0.1:${(rest.address() as AddressInfo).port}/patroni` };
  try {
    answer('alpha');
    await expect(starting(own)).rejects.toThrow(TakenNameError);
    await starting({ ...own, extras: null });
    // A load balancer passes the question on to another member.
    answer('beta');
    await starting(own);
  } finally {
    rest.closeAllConnections();
    await new Promise((resolve) => rest.close(resolve));
  }
});

test('what an earlier run for this very server has left is no reason not to start', async () => {
  await starting({ connUrl: self.connUrl });
  await starting({}, { session: null });
});

test('nor is an agent that nobody reaches, or a key of another member', async () => {
  await starting({}, { key: `${memberKey(keys, self.name)}2` });
  await starting({ apiUrl: 'not a url' });
  await new Promise((resolve) => listener.close(resolve));
  await starting({});
});

test('nor a Consul that does not answer', async () => {
  const readPrefix = () => Promise.reject(new Error('connection refused'));
  await refuseTakenName(self, keys, { consul: { readPrefix }, clock: systemClock });
});
