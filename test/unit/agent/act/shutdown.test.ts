import { expect, test } from 'vitest';
import { shutDown } from '../../../../src/agent/act/shutdown.ts';
import { scopeKeys } from '../../../../src/consul/keys.ts';
import type { ConsulPort } from '../../../../src/consul/port.ts';
import type { Leaving } from '../../../../src/domain/lead.ts';
import { slotsCheckId } from '../../../../src/domain/service.ts';
import type { ManagedServer } from '../../../../src/postgres/managed-port.ts';
import type { LocalServer } from '../../../../src/postgres/port.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leadConfig, managed, managedKeys } from '../../../support/lead.ts';
import { aKey, nowMs } from '../../../support/turns.ts';
import { untilAborted, VirtualRun } from '../watch/virtual.ts';

/** What an agent does when it ends while its server never ends by itself, each with the time that has passed. */
async function leaving(
  view: View,
  canStop: boolean,
  how: Leaving = 'in_order',
  catalog: Partial<ConsulPort> | null = null,
): Promise<readonly string[]> {
  const run = new VirtualRun();
  const told: string[] = [];
  const tell = (what: string): void => void told.push(`${run.time.nowMs()} ${what}`);
  const stop = (mode: string, signal: AbortSignal): Promise<void> => {
    tell(mode);
    if (mode === 'fast') return untilAborted(signal);
    return canStop ? Promise.resolve() : Promise.reject(new Error('it can not be killed'));
  };
  const transact: ConsulPort['transact'] = ([operation, ...others]) => {
    if (others.some((other) => other.verb === 'set')) tell('replaces the lease');
    if (operation !== undefined && 'key' in operation) tell(`gives back ${operation.key}`);
    return Promise.resolve({ kind: 'done', entries: [] });
  };
  const clock = { ...run.clock, monotonicMs: () => nowMs + run.time.nowMs() };
  const over = shutDown(
    view,
    {
      keys: scopeKeys('service', 'main'),
      service: { id: 'x', monitoring: null },
      self: { registerService: catalog !== null },
      leaving: how,
    },
    {
      consul: { transact, destroySession: () => Promise.resolve(), ...catalog } as unknown as ConsulPort,
      server: { close: () => Promise.resolve() } as unknown as LocalServer,
      managed: { stop } as unknown as ManagedServer,
      lifeline: {
        guard: ({ kind }) => {
          tell(`guards ${kind}`);
          return Promise.resolve();
        },
        close: () => Promise.resolve(),
      },
      clock,
    },
  );
  await run.until(120_000);
  await over;
  return told;
}

// the lease of `managed` was renewed half a second ago, and is given up 1.5 s before its end: 8 s are left
test('a primary that does not end is stopped at once by the end of its lease, and only then given up', async () => {
  expect(await leaving(managed('alpha', { lead: { guard: null } }), true)).toEqual([
    '0 fast',
    '8000 immediate',
    '8000 gives back service/main/leader',
    '8000 gives back service/main/members/alpha',
    '8000 guards none',
  ]);
});

test('the key of one that cannot be stopped is kept, and its guard', async () => {
  const told = await leaving(managed('alpha'), false);
  expect(told).not.toContain('8000 gives back service/main/leader');
  expect(told).not.toContain('8000 guards none');
});

test('a standby may take longer than any lease', async () => {
  expect((await leaving(managed('beta'), true)).slice(0, 2)).toEqual(['0 fast', '60000 immediate']);
});

test('an agent that makes way for another one stops nothing and gives nothing back', async () => {
  expect(await leaving(managed('alpha'), true, 'for_successor')).toEqual([]);
  expect(await leaving(managed('beta'), true, 'for_successor')).toEqual([]);
});

test('a paused primary runs on once it has stopped fencing, and its record stays', async () => {
  const pieces = {
    config: leadConfig({}, { pause: true }),
    keys: managedKeys({ lease: aKey({ state: 'basic', over: 1 }) }),
  };
  expect(await leaving(managed('alpha', pieces), true)).toEqual(
    expect.arrayContaining(['0 fast', expect.stringContaining('replaces the lease')]),
  );
  expect(await leaving(managed('alpha', { ...pieces, lead: { guard: null } }), true)).toEqual([
    '0 gives back service/main/leader',
    '0 gives back service/main/members/alpha',
    '0 guards none',
  ]);
});

test('an agent that has never read the keys does not take itself for a lone member', async () => {
  const statuses: string[] = [];
  const unread = managed('beta', { view: { consul: { contact: { kind: 'never' }, keys: null } } });
  await leaving(unread, true, 'in_order', {
    readPrefix: () => Promise.resolve({ index: 1, entries: [] }),
    localCheckIds: () => Promise.resolve([slotsCheckId('x')]),
    deregisterService: () => Promise.resolve(),
    updateTtlCheck: (_id, status) => {
      statuses.push(status);
      return Promise.resolve('updated');
    },
  });
  expect(statuses).toEqual(['critical']);
});

test('a leader with many slots reads status again, because its last write may have changed the format', async () => {
  const readWith = async (count: number): Promise<readonly string[]> => {
    const read: string[] = [];
    const readPrefix: ConsulPort['readPrefix'] = (prefix) => Promise.resolve({ index: read.push(prefix), entries: [] });
    const verdict = { type: 'logical', verdict: { kind: 'ready' }, position: 1n } as const;
    const verdicts = Array.from({ length: count }, (_, index) => ({ ...verdict, slot: `slot_${index}` }));
    await leaving({ ...managed('alpha'), verdicts }, true, 'for_successor', { readPrefix });
    return read;
  };
  expect(await readWith(100)).toEqual([]);
  expect(await readWith(101)).toEqual(['service/main/status']);
});
