import { expect, test, vi } from 'vitest';
import { agentCredentials, type CredentialUsers } from '../../src/agent-credentials.ts';
import type { AgentConfig } from '../../src/config/agent.ts';

vi.mock('../../src/postgres/connection/server-certificate.ts', () => ({ keepServerCertificate: () => pending }));

const pending = { state: () => ({ errors: [], certificates: [] }), refresh: () => new Promise<void>(() => undefined) };

test('the lifeline gets a reloaded token while the agent is still testing it', () => {
  const useConsul = vi.fn();
  const config = { consul: { token: 'new' }, postgresql: {} } as AgentConfig;
  const ports = { consul: { credential: pending, secretsInUse: () => ({ token: 'old' }) }, credential: pending };
  const users = { ports, rest: pending, lifeline: { useConsul } } as unknown as CredentialUsers;
  void agentCredentials(() => config, users).refresh();
  expect(useConsul).toHaveBeenCalledWith({ token: 'new', inUse: { token: 'old' } });
});
