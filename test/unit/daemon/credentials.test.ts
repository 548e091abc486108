import { expect, test, vi } from 'vitest';
import type { AgentConfig } from '../../../src/config/agent.ts';
import { agentCredentials, type CredentialUsers } from '../../../src/daemon/credentials.ts';

const pending = { state: () => ({ errors: [], certificates: [] }), refresh: () => new Promise<void>(() => undefined) };

test('the lifeline gets a reloaded token while the agent is still testing it', () => {
  const useConsul = vi.fn();
  const config = { consul: { token: 'new' }, postgresql: {} } as AgentConfig;
  const clock = { monotonicMs: () => 0 };
  const superuser = (): never => {
    throw new Error('this test has no server');
  };
  const ports = {
    consul: { credential: pending, secretsInUse: () => ({ token: 'old' }) },
    credential: pending,
    clock,
    superuser,
  };
  const users = { ports, rest: pending, lifeline: { useConsul } } as unknown as CredentialUsers;
  void agentCredentials(() => config, users).refresh();
  expect(useConsul).toHaveBeenCalledWith({ token: 'new', inUse: { token: 'old' } });
});
