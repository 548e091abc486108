import { NEVER } from 'rxjs';
import { expect, test } from 'vitest';
import type { AgentPorts, AgentSettings } from '../../../../src/agent/agent-ports.ts';
import { agent } from '../../../../src/agent/agent.ts';
import { scopeKeys } from '../../../../src/consul/keys.ts';
import type { ConsulPort } from '../../../../src/consul/port.ts';
import { aSelf } from '../../../support/turns.ts';
import { VirtualRun } from '../watch/virtual.ts';

const routing: Pick<AgentSettings['service'], 'id' | 'monitoring'> = {
  id: 'shop/beta',
  monitoring: { id: 'shop-slots/beta', name: 'shop-slots' },
};
const ownChecks = ['shop/beta:role', 'shop/beta:slots', 'shop-slots/beta:slots'];

const unanswered = (): Promise<never> => new Promise(() => undefined);

/** What an agent deregisters in its first minutes, if Consul's agent has these checks. */
async function removedWith(
  checks: readonly string[],
  { registerService = false, downForMs = 0, service = routing } = {},
): Promise<readonly string[]> {
  const run = new VirtualRun();
  const removed: string[] = [];
  const remove = (id: string): Promise<void> => Promise.resolve(void removed.push(id));
  const consul: Partial<ConsulPort> = {
    localCheckIds: () => (run.time.nowMs() < downForMs ? Promise.reject(new Error('down')) : Promise.resolve(checks)),
    deregisterService: remove,
    deregisterCheck: remove,
    readPrefix: unanswered,
  };
  const settings = { self: aSelf('beta', { registerService }), keys: scopeKeys('service', 'shop'), service };
  const ports = {
    consul,
    server: {
      onLost: () => () => undefined,
      look: unanswered,
      listenToWrites: () => undefined,
      readLedger: unanswered,
      copyWasInterrupted: unanswered,
    },
    managed: null,
    lifeline: null,
    clock: run.clock,
    random: () => 0.5,
    requests$: NEVER,
    reloads$: NEVER,
  };
  const running = agent(settings as AgentSettings, ports as unknown as AgentPorts, NEVER).subscribe();
  await run.until(120_000);
  running.unsubscribe();
  return removed;
}

test('without register_service, the services that a killed or replaced agent has left are deregistered', async () => {
  expect(await removedWith(ownChecks)).toEqual(['shop/beta', 'shop-slots/beta']);
});

test('they are also deregistered if Consul is down at the start', async () => {
  expect(await removedWith(ownChecks, { downForMs: 60_000 })).toEqual(['shop/beta', 'shop-slots/beta']);
});

test('with register_service they stay', async () => {
  expect(await removedWith(ownChecks, { registerService: true })).toEqual([]);
});

test('a service of the same ID that Patroni or an operator has registered stays', async () => {
  expect(await removedWith(['by-hand'])).toEqual([]);
  expect(await removedWith(['service:shop/beta', 'shop/beta:role'])).toEqual(['shop/beta:role']);
});

test('beside Patroni only the service for the slots is deregistered', async () => {
  const checks = ['service:shop/beta', 'shop-slots/beta:role', 'shop-slots/beta:slots'];
  const service = { id: 'shop-slots/beta', monitoring: null };
  expect(await removedWith(checks, { service })).toEqual(['shop-slots/beta']);
});
