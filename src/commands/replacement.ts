import { once } from 'node:events';
import { createServer } from 'node:net';
import {
  agentSettings,
  expectOwnServer,
  expectWatchdog,
  managingMember,
  openPorts,
  type RealPorts,
} from '../agent/ports.ts';
import { describeError, hasCode } from '../base/errors.ts';
import { withTimeout } from '../base/with-timeout.ts';
import type { AgentConfig } from '../config/agent.ts';
import { decodeMember } from '../consul/codec/member.ts';
import { isAccessDenied } from '../consul/failure.ts';
import { memberKey } from '../consul/keys.ts';
import { ConsulError } from '../consul/port.ts';
import { expectWriteAccess } from '../consul/write-access.ts';
import type { Member } from '../domain/cluster.ts';
import { restAddressOf } from '../domain/url.ts';
import { connect } from '../postgres/connection/client.ts';
import { localAddress } from '../postgres/connection/local-address.ts';
import { findServer } from '../postgres/files/server-processes.ts';
import { ServerError } from '../postgres/port.ts';
import { checkStartFiles } from './config/start-files.ts';
import { ConfigurationError } from './failure.ts';

const limitMs = 5_000;
const identityAdvice = "revert the change in the agent's file, or restart the agent to apply it";

/** `checkReplacement`, if there is an agent to replace. Otherwise the start is a usual one. */
export async function checkBeforeReplacing(config: AgentConfig, stop: AbortSignal): Promise<void> {
  if ((await managingMember(config)) !== null) await checkReplacement(config, stop);
}

/**
 * Throws ConfigurationError unless an agent with this configuration could take over from the running one. That agent may
 * work with settings and credentials that are only in its memory. And a start can wait for what is missing, but a leader's
 * lease does not. Changes nothing.
 */
export async function checkReplacement(config: AgentConfig, stop: AbortSignal): Promise<void> {
  const [unusable] = await checkStartFiles(config);
  if (unusable !== undefined) throw new ConfigurationError(unusable, []);
  const ports = openPorts(config);
  try {
    await expectSameData(config);
    await expectOwnServer(config);
    await expectLogin(config, ports, stop);
    await expectWatchdog(config);
    await expectRestAddress(config, await runningMember(config, ports, withTimeout(stop, limitMs)));
  } catch (error) {
    stop.throwIfAborted();
    throw new ConfigurationError(describeError(error), []);
  } finally {
    ports.consul.close();
  }
}

/** Only an agent with `ha: manage` holds its data directory. */
async function expectSameData(config: AgentConfig): Promise<void> {
  const { ha, name } = config;
  const { dataDir } = config.postgresql;
  const holder = await managingMember(config);
  if (holder === null && ha === 'manage')
    throw new Error(`no running agent manages ${dataDir}; if postgresql.data_dir or ha has changed, ${identityAdvice}`);
  if (holder === null) return;
  if (holder !== name)
    throw new Error(`the agent of ${holder} manages ${dataDir}; if name has changed, ${identityAdvice}`);
  if (ha !== 'manage') throw new Error(`the running agent has ha: manage; ${identityAdvice}`);
}

/** A server that is down, or on its way up or down, cannot be asked, and has no clients to lose. */
async function expectLogin({ postgresql }: AgentConfig, { superuser }: RealPorts, stop: AbortSignal): Promise<void> {
  const timeouts = { connectTimeoutMs: limitMs, statementTimeoutMs: limitMs };
  try {
    await (await connect(localAddress(postgresql), superuser(), timeouts, stop)).close();
  } catch (error) {
    const trouble = error instanceof ServerError ? error.trouble : null;
    if (trouble === 'starting' || trouble === 'stopping') return;
    if (trouble === 'not_running' && (await findServer(postgresql.dataDir)).postmaster === null) return;
    throw error;
  }
}

/**
 * The running agent's member key, which proves the address of Consul, the namespace, the scope and the name. Also tests the
 * token. Null = Consul does not answer, and no lease depends on it.
 */
async function runningMember(config: AgentConfig, { consul }: RealPorts, signal: AbortSignal): Promise<Member | null> {
  const { keys, self } = agentSettings(config, '');
  const key = memberKey(keys, self.name);
  try {
    await expectWriteAccess(consul, key, signal);
    // The name stays out of the URL, where Consul 1.21.5 refuses spaces and most punctuation.
    const { entries } = await consul.readPrefix(keys.membersPrefix, { index: 0, waitMs: 0, signal });
    const entry = entries.find((one) => one.key === key);
    const member = decodeMember(entry?.value ?? '', () => undefined);
    if (entry?.session == null || member?.connUrl !== self.connUrl)
      throw new Error(
        `no running agent of this server holds the Consul key ${key}; ` +
          `if consul, namespace, scope, name or postgresql.connect_address has changed, ${identityAdvice}`,
      );
    await consul.renewSession(entry.session, signal);
    return member;
  } catch (error) {
    if (config.ha !== 'manage' && error instanceof ConsulError && !isAccessDenied(error)) return null;
    throw error;
  }
}

/** A port that is in use is taken for the running agent's, unless that agent publishes another one than the new agent would. */
async function expectRestAddress({ restapi }: AgentConfig, running: Member | null): Promise<void> {
  const { host, port } = restapi.listen;
  const published = restAddressOf(running?.apiUrl ?? '')?.port ?? port;
  const server = createServer();
  try {
    await once(server.listen({ port, ...(host === '*' ? {} : { host }) }), 'listening');
  } catch (error) {
    if (hasCode(error, 'EADDRINUSE') && [port, restapi.connectAddress.port].includes(published)) return;
    throw new Error(`restapi.listen cannot be used: ${describeError(error)}`, { cause: error });
  } finally {
    server.close();
  }
}
