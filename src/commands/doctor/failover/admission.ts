import { inProse } from '../../../base/command.ts';
import type { AgentConfig } from '../../../config/agent.ts';
import type { ServerLook } from '../../../domain/server.ts';
import { majorOf } from '../../../domain/version.ts';
import { ownerOf } from '../../../postgres/files/server-user.ts';
import type { ServerError } from '../../../postgres/port.ts';
import { mayRestartFor, templatesSince } from '../../../slots/view/method.ts';
import { configOf } from '../../../turn/select.ts';
import type { View } from '../../../turn/view.ts';
import type { Finding } from '../checkup.ts';
import { invalidAuthorization } from './logins.ts';
import { examineMember, type RunningMember, warning } from './members.ts';
import { replication, streamLoginOf, tryLogin } from './stream-login.ts';

/**
 * Where slotkeeper or Patroni promotes: the candidates whose `pg_hba.conf` rejects this host. No other failure counts, because
 * both supply the password for a server only when they follow it. `members`: this one first. Never rejects.
 */
export async function admissionFindings(
  view: View,
  look: ServerLook,
  config: AgentConfig,
  members: readonly RunningMember[],
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const [here, ...others] = members;
  if (here === undefined || hasRulesByRole(view, config)) return [];
  const needsFiles = majorOf(look.versionNum) < templatesSince || configOf(view)?.failoverSlots.method === 'file_copy';
  const copiesFiles = needsFiles && mayRestartFor(view, look);
  const owner = config.ha === 'manage' ? "its agent's" : "its Patroni's";
  const rejection = (to: RunningMember, action: string, failure: ServerError | null): readonly Finding[] => {
    if (failure?.sqlstate !== invalidAuthorization) return [];
    const found = `this server could not ${action} from ${to.name} after its promotion: ${failure.message}`;
    const fix = `admit that login on ${inProse(to.name)}: in postgresql.pg_hba of the cluster configuration or of ${owner} file, or in pg_hba.conf if neither has that setting`;
    return [warning(here.name, found, fix)];
  };
  const findingsOn = async (to: RunningMember): Promise<readonly Finding[]> => [
    ...(here.isPrimary ? [] : rejection(to, 'stream', await streamFailure(here, to, config, signal).catch(() => null))),
    ...(copiesFiles ? rejection(to, 'copy slots', (await examineMember(to, config, signal)).failure) : []),
  ];
  return (await Promise.all(others.filter(({ isCandidate }) => isCandidate).map(findingsOn))).flat();
}

/** A promotion then replaces the rules, so a standby's answer says nothing. */
function hasRulesByRole({ consul }: View, { managed, unused }: AgentConfig): boolean {
  const named = [consul.keys?.configText ?? '', ...unused].some((text) => /pg_hba_(primary|replica)/.test(text));
  return named || Object.values(managed?.postgresql.byRole ?? {}).some(({ hba }) => hba !== null);
}

async function streamFailure(
  here: RunningMember,
  to: RunningMember,
  config: AgentConfig,
  signal: AbortSignal,
): Promise<ServerError | null> {
  const { dataDir } = config.postgresql;
  const conninfo = (await examineMember(here, config, signal)).facts?.settings.primary_conninfo ?? '';
  const account = await ownerOf(dataDir);
  if (conninfo === '' || account === null) return null;
  const login = streamLoginOf(conninfo, account, dataDir);
  return tryLogin(login, { ...to.address, database: replication }, account, signal);
}
