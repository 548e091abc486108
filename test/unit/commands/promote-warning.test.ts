import { describe, expect, test, vi } from 'vitest';
import { confirmIfBehind } from '../../../src/commands/promote/better-standby.ts';
import { isOwnAddress, keysOrWarning, refuseUnknownUpstream } from '../../../src/commands/promote/other-primary.ts';
import { ConsulError } from '../../../src/consul/port.ts';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import type { UrlAddress } from '../../../src/domain/url.ts';
import { aKey, aMember, aStandbyLook, sessionOf, someKeys } from '../../support/turns.ts';

test.each([
  [new ConsulError('no answer', null), /^Consul cannot be read \(no answer\), so only the upstream/],
  [new Error('permission denied'), /^a check on this host failed \(permission denied\), so only the upstream/],
])('promote names the cause when it cannot check the other members: %s', async (error, expected) => {
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  expect(await keysOrWarning(Promise.reject(error), warn, new AbortController().signal)).toBeNull();
  expect(warnings).toEqual([expect.stringMatching(expected)]);
});

function keysWith(gamma: Parameters<typeof aMember>[1], upstream = 'alpha') {
  const beta = aMember('beta', { extras: { ...aMember('beta').extras!, upstream } });
  const members = Object.entries({ alpha: aMember('alpha'), beta, gamma: aMember('gamma', gamma) });
  return someKeys({ members: new Map(members.map(([name, one]) => [name, aKey(one, { session: sessionOf(name) })])) });
}

test('an upstream that rejects the login counts as a primary, unless its agent reports a standby', async () => {
  const [sender, other] = [5433, 5434].map((port) => ({ host: '127.0.0.1', port })) as [UrlAddress, UrlAddress];
  const settings = { ...aStandbyLook().settings, upstreamHost: sender.host, upstreamPort: sender.port };
  const check = (address: UrlAddress, keys: ClusterKeys | null) =>
    refuseUnknownUpstream(address, aStandbyLook({ receiver: null, settings }), keys, 'beta');
  for (const keys of [null, keysWith({}), keysWith({}, 'absent')])
    await expect(check(sender, keys)).rejects.toThrow('127.0.0.1:5433 is still running');
  await check(sender, keysWith({}, 'gamma'));
  await expect(check(other, keysWith({}, 'gamma'))).rejects.toThrow('127.0.0.1:5434 is still running');
  await check(other, keysWith({ connUrl: 'postgres://localhost:5434/postgres' }));
});

test('an upstream is the standby itself only with its port and one of its addresses', async () => {
  expect(await isOwnAddress({ host: '127.0.0.1', port: 5432 }, 5432)).toBe(true);
  expect(await isOwnAddress({ host: '127.0.0.1', port: 5433 }, 5432)).toBe(false);
  expect(await isOwnAddress({ host: '198.51.100.77', port: 5432 }, 5432)).toBe(false);
});

describe('promote on a standby that has less WAL than another', () => {
  const look = aStandbyLook({ receivedLsn: 0x5000n, replayedLsn: 0x5000n });
  const at = (position: bigint, timeline = look.timeline) =>
    keysWith({ receiveLsn: position, xlogLocation: position, timeline });

  test('warns, and goes on without a terminal', async () => {
    const err = vi.fn();
    await confirmIfBehind(at(0x5800n), new Map(), 'beta', look, { err, confirm: null });
    expect(err.mock.calls).toEqual([[expect.stringContaining('gamma has 2 kB more WAL than beta')]]);
  });

  test("believes a server's answer rather than its older key", async () => {
    const err = vi.fn();
    await confirmIfBehind(at(0x4000n), new Map([['gamma', 0x5800n]]), 'beta', look, { err, confirm: null });
    expect(err.mock.calls).toEqual([[expect.stringContaining('gamma has 2 kB more WAL than beta')]]);
  });

  test('stops if the operator declines', async () => {
    const terminal = { err: vi.fn(), confirm: () => Promise.resolve(false) };
    await expect(confirmIfBehind(at(0x5800n), new Map(), 'beta', look, terminal)).rejects.toThrow(
      'beta was not promoted',
    );
  });

  test('warns of a later timeline at any position', async () => {
    const err = vi.fn();
    await confirmIfBehind(at(0x4000n, 9), new Map(), 'beta', look, { err, confirm: null });
    expect(err.mock.calls).toEqual([[expect.stringContaining('gamma is on a later timeline than beta')]]);
  });

  test('ignores an equal position, and an earlier timeline', async () => {
    const err = vi.fn();
    for (const keys of [at(0x5000n), at(0x5800n, 0)])
      await confirmIfBehind(keys, new Map(), 'beta', look, { err, confirm: null });
    expect(err).not.toHaveBeenCalled();
  });
});
