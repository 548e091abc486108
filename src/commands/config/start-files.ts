import { describeError } from '../../base/errors.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { createConsulClient } from '../../consul/client.ts';
import { loadTls } from '../../report/http/tls.ts';
import { ConfigurationError } from '../failure.ts';

/**
 * Loads the certificates without which an agent does not start. Connects to nothing. Throws ConfigurationError. Resolves to
 * what is wrong with the files that a started agent would wait for, such as the token's.
 */
export async function checkStartFiles({ consul, restapi }: AgentConfig): Promise<readonly string[]> {
  try {
    if (restapi.tls !== null) await loadTls(restapi.tls);
    const client = createConsulClient({ ...consul, requestTimeoutMs: 0 });
    await client.credential.refresh();
    client.close();
    return client.credential.state().errors;
  } catch (error) {
    throw new ConfigurationError(describeError(error), []);
  }
}
