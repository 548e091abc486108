import { describeError } from '../../base/errors.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { createConsulClient } from '../../consul/client.ts';
import { loadTls } from '../../report/http/tls.ts';
import { ConfigurationError } from '../failure.ts';

/** Loads the certificates without which an agent does not start. Connects to nothing. Throws ConfigurationError. */
export async function checkStartFiles({ consul, restapi }: AgentConfig): Promise<void> {
  try {
    createConsulClient({ ...consul, requestTimeoutMs: 0 }).close();
    if (restapi.tls !== null) await loadTls(restapi.tls);
  } catch (error) {
    throw new ConfigurationError(describeError(error), []);
  }
}
