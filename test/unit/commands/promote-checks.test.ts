import { expect, test } from 'vitest';
import { askServers, isOwnAddress } from '../../../src/commands/promote/ask-servers.ts';
import { keysOrWarning } from '../../../src/commands/promote/check-cluster.ts';
import { ConsulError } from '../../../src/consul/port.ts';
import { type ClusterKeys, noKeys } from '../../../src/domain/cluster.ts';
import type { ServerAnswer } from '../../../src/domain/server-evidence.ts';
import type { ServerLook } from '../../../src/domain/server.ts';
import type { UrlAddress } from '../../../src/domain/url.ts';
import { aKey, aMember, aStandbyLook, sessionOf, someKeys } from '../../support/turns.ts';
import { systemClock as clock } from '../../../src/agent/ports.ts';

test.each([
  [new ConsulError('no answer', null), /^Consul cannot be read \(no answer\), so only the upstream/],
  [new Error('permission denied'), /^a check on this host failed \(permission denied\), so only the upstream/],
])('promote names the cause when it cannot check the other members: %s', async (error, expected) => {
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  expect(await keysOrWarning(Promise.reject(error), warn, new AbortController().signal)).toBeNull();
  expect(warnings).toEqual([expect.stringMatching(expected)]);
});

function keysWith(gamma: Parameters<typeof aMember>[1], upstream: string | null = null): ClusterKeys {
  const beta = aMember('beta', { extras: { ...aMember('beta').extras!, upstream } });
  const members = Object.entries({ beta, gamma: aMember('gamma', gamma) });
  return someKeys({ members: new Map(members.map(([name, one]) => [name, aKey(one, { session: sessionOf(name) })])) });
}

const settings = { ...aStandbyLook().settings, upstreamHost: '127.0.0.1', upstreamPort: 5433 };
const cutOff = aStandbyLook({ receiver: null, settings });

/** Only the server at port 5433 gives this answer. Each poll of the standby returns the next of `looks`. */
async function askedWith(keys: ClusterKeys, answer: ServerAnswer, ...looks: readonly ServerLook[]) {
  const [look = cutOff] = looks;
  const next = [...looks];
  const ports = {
    evidence: {
      askServer: ({ port }: UrlAddress) => Promise.resolve<ServerAnswer>(port === 5433 ? answer : { kind: 'none' }),
    },
    server: { look: () => Promise.resolve(next.shift() ?? look) },
    clock,
  };
  const asked = await askServers(ports, keys, { name: 'beta', port: 5432, look }, new AbortController().signal);
  return Object.fromEntries([...asked].map(([name, { kind }]) => [name, kind]));
}

test("an upstream's answer is a member's if its address or the agent shows that", async () => {
  const error = { kind: 'error' } as const;
  expect(await askedWith(noKeys, error)).toEqual({ '127.0.0.1:5433': 'error' });
  expect(await askedWith(keysWith({}, 'absent'), error)).toEqual({ gamma: 'none', '127.0.0.1:5433': 'error' });
  expect(await askedWith(keysWith({}, 'gamma'), error)).toEqual({ gamma: 'error' });
  const local = keysWith({ connUrl: 'postgres://localhost:5433/postgres' });
  expect(await askedWith(local, error)).toEqual({ gamma: 'error' });
});

test('a silent upstream runs if its WAL arrives or its host accepts connections, but not if the receiver only reports a stream', async () => {
  const receiver = { ...aStandbyLook().receiver!, senderHost: '127.0.0.1', senderPort: 5433 };
  const at = (receivedLsn: bigint) => aStandbyLook({ receiver, settings, receivedLsn });
  expect(await askedWith(noKeys, { kind: 'none' }, at(0x5000n), at(0x6000n))).toEqual({ '127.0.0.1:5433': 'wal' });
  expect(await askedWith(noKeys, { kind: 'none' }, at(0x5000n), at(0x5000n))).toEqual({ '127.0.0.1:5433': 'none' });
  expect(await askedWith(noKeys, { kind: 'mute' }, at(0x5000n))).toEqual({ '127.0.0.1:5433': 'wal' });
  expect(await askedWith(noKeys, { kind: 'mute' })).toEqual({ '127.0.0.1:5433': 'mute' });
});

test('an upstream is the standby itself only with its port and one of its addresses', async () => {
  expect(await isOwnAddress({ host: '127.0.0.1', port: 5432 }, 5432)).toBe(true);
  expect(await isOwnAddress({ host: '127.0.0.1', port: 5433 }, 5432)).toBe(false);
  expect(await isOwnAddress({ host: '198.51.100.77', port: 5432 }, 5432)).toBe(false);
});
