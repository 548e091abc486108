import { listed } from '../../base/listed.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { startedByAgent, withheldVariables } from '../../manage/postgres/conf/kept-environment.ts';
import { variablesOf, withheldOf } from '../../postgres/control/start-environment.ts';
import { postmasterPid } from '../../postgres/files/data-directory.ts';
import { placeOf } from '../../postgres/files/place.ts';
import type { Finding } from './checkup.ts';

/** The variables that a managed server had before its takeover, and does not get from the agent. Their values may be secrets. */
export async function environmentFindings({ name, managed, postgresql }: AgentConfig): Promise<readonly Finding[]> {
  if (managed === null) return [];
  const place = placeOf({ dataDir: postgresql.dataDir, configDir: null, pgpass: null });
  const pid = await postmasterPid(place.directory).catch(() => null);
  const variables = (pid === null ? null : await variablesOf(pid)) ?? {};
  const saved = await withheldVariables({ place }).catch((): readonly string[] => []);
  // The agent of an earlier release passed on what it had saved.
  const isOurs = variables['STARTED_BY'] === startedByAgent.STARTED_BY;
  const present = withheldOf(variables).filter((variable) => !isOurs || saved.includes(variable));
  const about = { member: name, subject: 'environment' };
  if (present.length > 0) {
    const found = `the server has ${listed(present)}, which it will not get at its next start`;
    const fix =
      'if a subscription, a foreign server or a script needs one of them, put that setting into its connection string or the script';
    return [{ ...about, state: 'warning', found, fix }];
  }
  const found = `the agent starts the server without ${listed(saved)}, which it had before the takeover`;
  return saved.length === 0 ? [] : [{ ...about, state: 'ok', found, fix: null }];
}
