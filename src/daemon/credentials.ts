import type { RealPorts } from '../agent/ports.ts';
import type { AgentConfig } from '../config/agent.ts';
import { combined, type Credential } from '../credentials/credential.ts';
import { rotating } from '../credentials/rotating.ts';
import type { LifelineProcess } from '../manage/lifeline/lifeline.ts';
import { keepServerCertificate } from '../postgres/connection/server-certificate.ts';
import { restTls } from '../report/http/tls.ts';

export interface CredentialUsers {
  readonly ports: RealPorts;
  /** The TLS files of the running REST server; absent = they are only checked. */
  readonly rest?: Credential;
  /** Only a running agent that manages the server has one, and only such an agent reloads PostgreSQL. */
  readonly lifeline?: LifelineProcess | null;
}

/** Every credential of an agent, as one. `latest` returns the configuration after the last reload. */
export function agentCredentials(
  latest: () => AgentConfig,
  { ports, rest = rotating(() => restTls(latest().restapi.tls)), lifeline = null }: CredentialUsers,
): Credential {
  const { consul, clock, superuser } = ports;
  const { address, dataDir } = latest().postgresql;
  const updateLifeline = (): void => lifeline?.useConsul({ ...latest().consul, inUse: consul.secretsInUse() });
  const forConsul: Credential = {
    state: () => consul.credential.state(),
    refresh: async () => {
      // Also beforehand: the agent may die while it tests a token whose predecessor is already revoked.
      updateLifeline();
      await consul.credential.refresh();
      updateLifeline();
    },
  };
  const duty = lifeline === null ? 'report' : 'reload';
  const ofServer = keepServerCertificate({ address, credentials: superuser, dataDir, duty, clock });
  return combined([forConsul, rest, ports.credential, ofServer]);
}
