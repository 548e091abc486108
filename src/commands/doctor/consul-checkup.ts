import { inProse, shell, typed } from '../../base/command.ts';
import { describeError } from '../../base/errors.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { type ConsulClient, type ConsulClientConfig, createConsulClient } from '../../consul/client.ts';
import { scopeKeys } from '../../consul/keys.ts';
import { expectWriteAccess } from '../../consul/write-access.ts';
import { serviceName, slotsCheckId } from '../../domain/service.ts';
import { redact } from '../../base/redact.ts';
import type { Finding } from './checkup.ts';
import { isAccessDenied } from '../../consul/failure.ts';
import { ignoreSkipped, type Skip } from './skipped.ts';

const requestTimeoutMs = 5_000;

type Place = Pick<AgentConfig, 'name' | 'namespace' | 'scope'> & {
  readonly consul: Omit<ConsulClientConfig, 'requestTimeoutMs'> &
    Pick<AgentConfig['consul'], 'checks' | 'registerService'>;
};

/** What the Consul agent here allows, and how it is set up, as far as it matters. Changes nothing. Never rejects. */
export async function consulFindings(
  config: Place,
  signal: AbortSignal,
  skip: Skip = ignoreSkipped,
): Promise<readonly Finding[]> {
  const consul = createConsulClient({ ...config.consul, requestTimeoutMs });
  try {
    return [
      await rightsFinding(config, consul, signal),
      ...(await serviceFindings(config, consul, signal, skip)),
      ...(await setupFindings(config, consul, signal, skip)),
    ];
  } finally {
    consul.close();
  }
}

/** Whether the token may read and write the scope's keys. */
async function rightsFinding(
  { name: member, namespace, scope }: Place,
  consul: ConsulClient,
  signal: AbortSignal,
): Promise<Finding> {
  const { prefix, leader } = scopeKeys(namespace, scope);
  const finding = { member, subject: 'Consul token' };
  try {
    await expectWriteAccess(consul, leader, signal);
    return { ...finding, state: 'ok', found: `may read and write below ${prefix}`, fix: null };
  } catch (error) {
    const isRefused = isAccessDenied(error);
    return {
      ...finding,
      state: 'error',
      found: isRefused
        ? `it may not read and write the keys below ${prefix}, so they appear to be empty`
        : `cannot check write access below ${prefix}: ${redact(describeError(error))}`,
      fix: isRefused ? grantAdvice(namespace, scope) : null,
    };
  }
}

/** The agent tolerates a token that may not write `<scope>-slots`, but then no check changes status for a lost slot. */
async function serviceFindings(
  { name: member, namespace, scope, consul: { registerService } }: Place,
  consul: ConsulClient,
  signal: AbortSignal,
  skip: Skip,
): Promise<readonly Finding[]> {
  if (!registerService) return [];
  const subject = 'Consul service';
  const services = await consul.localServices(signal).catch((error: unknown) => {
    skip({ subject, why: redact(describeError(error)), fix: null });
    return null;
  });
  if (services === null) return [];
  // Patroni's service has the same id, but not this check.
  const nameOf = (service: string): string | undefined =>
    services.find(({ checks }) => checks.some(({ id }) => id === slotsCheckId(`${service}/${member}`)))?.name;
  const monitoring = `${scope}-slots`;
  if (nameOf(scope) === undefined && nameOf(monitoring) === undefined) {
    const why = 'the agent has not registered its services, or the token may not read them';
    skip({ subject, why, fix: 'run `slotkeeper doctor` again while the agent is running' });
    return [];
  }
  const missing = `the service ${serviceName(monitoring)} is not registered, so no Consul check changes status when a slot is lost; after a restart, the agent can take 30 s to register it`;
  const misnamed = [scope, monitoring]
    .filter((service) => nameOf(service) === service && service !== serviceName(service))
    .map((service) => `the token may not write the service ${serviceName(service)}, so it is registered as ${service}`);
  const fix = grantAdvice(namespace, scope);
  const warning = (found: string): Finding => ({ member, subject, state: 'warning', found, fix });
  const name = nameOf(monitoring);
  if (name === undefined) return [missing, ...misnamed].map(warning);
  if (misnamed.length > 0) return misnamed.map(warning);
  return [{ member, subject, state: 'ok', found: `alert on the checks of the service ${name}`, fix: null }];
}

function grantAdvice(namespace: string, scope: string): string {
  const command =
    namespace === 'service'
      ? shell`slotkeeper policy agent --scope ${scope}`
      : shell`slotkeeper policy agent --scope ${scope} --namespace ${namespace}`;
  return `give the agent's token a policy with the rules that ${typed(command)} prints`;
}

/** A warning, because older versions of Consul allow it. */
function datacenterFindings(member: string, dc: string | null, clientOf: string | null): readonly Finding[] {
  if (dc === null || clientOf === null || dc === clientOf) return [];
  const found = `is ${dc}, but the Consul agent is a client in ${clientOf}; current versions of Consul refuse to create a session that way`;
  const fix = 'set consul.host to an agent of that datacenter, or to a Consul server';
  return [{ member, subject: 'consul.dc', state: 'warning', found, fix }];
}

function raftFindings(member: string, multiplier: number | null): readonly Finding[] {
  if (multiplier === null || multiplier <= 1) return [];
  const found = `is ${multiplier}: Consul can take about ${4 * multiplier} s to replace its own leader, and no failover is possible meanwhile`;
  const fix = 'set `performance { raft_multiplier = 1 }` on every Consul server, and restart them one at a time';
  return [{ member, subject: 'raft_multiplier', state: 'warning', found, fix }];
}

/** With a longer TTL, clients keep the address of a former primary for too long. */
const longestTtlSeconds = 5;

async function setupFindings(
  { name: member, consul: { checks, registerService, dc }, scope }: Place,
  consul: ConsulClient,
  signal: AbortSignal,
  skip: Skip,
): Promise<readonly Finding[]> {
  // Only a token with agent:read may ask, and an agent does without it.
  const setup = await consul.agentSetup(signal).catch((error: unknown) => {
    const subject = [
      'raft_multiplier',
      ...(registerService ? ['dns_config'] : []),
      ...(checks.length > 0 ? ['leave_on_terminate'] : []),
      ...(dc === null ? [] : ['consul.dc']),
    ].join(', ');
    if (isAccessDenied(error)) {
      const fix = 'add the rule agent_prefix "" { policy = "read" } to the token\'s policy';
      skip({ subject, why: "the token may not read the Consul agent's configuration", fix });
    } else skip({ subject, why: redact(describeError(error)), fix: null });
    return null;
  });
  if (setup === null) return [];
  if (setup.raftMultiplier === null) {
    const fix = 'look for `performance { raft_multiplier = 1 }` in the configuration of each Consul server';
    skip({ subject: 'raft_multiplier', why: "a Consul client agent does not know the servers' setting", fix });
  }
  const ttlSeconds = setup.serviceTtlSeconds(serviceName(scope));
  return [
    ...datacenterFindings(member, dc, setup.clientOf),
    ...raftFindings(member, setup.raftMultiplier),
    ...(setup.leavesOnTerminate && checks.length > 0
      ? [
          {
            ...{ member, subject: 'leave_on_terminate', state: 'warning' as const },
            found: 'stopping the Consul agent ends its sessions, so restarting it can cause a failover',
            fix: 'set `leave_on_terminate = false` in the configuration of the Consul agent, or remove consul.checks here',
          },
        ]
      : []),
    ...(registerService && ttlSeconds > longestTtlSeconds
      ? [
          {
            ...{ member, subject: 'dns_config', state: 'warning' as const },
            found: `clients may cache the address of ${scope} for ${ttlSeconds} s (service_ttl), and connect to the former primary for that long after a failover`,
            fix: `set dns_config.service_ttl for ${inProse(scope)} to 0s in the configuration of the Consul agents`,
          },
        ]
      : []),
  ];
}
