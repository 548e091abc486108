import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { equal } from '../../base/equal.ts';
import { describeError } from '../../base/errors.ts';
import { withTimeout } from '../../base/with-timeout.ts';
import { addressOf } from '../../cluster/members.ts';
import { missingMembersIn } from '../../cluster/roster.ts';
import { ConsulError } from '../../consul/port.ts';
import type { ClusterKeys, Key, Member } from '../../domain/cluster.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { senderOf, type ServerLook } from '../../domain/server.ts';
import { parseUrl, type UrlAddress } from '../../domain/url.ts';
import { standbyPosition } from '../../manage/postgres/sql/recovery-state.ts';
import { connect, NoPasswordError } from '../../postgres/connection/client.ts';
import { isRejection, ServerError } from '../../postgres/port.ts';
import type { Address, Credentials } from '../../postgres/settings.ts';
import { systemIdentifier } from '../../postgres/sql/system-identifier.ts';
import type { View } from '../../turn/view.ts';

export interface Login {
  readonly database: string;
  readonly credentials: Credentials;
}

const askMs = 1_000;

/** The servers that this standby streams from, or would try. */
export function upstreamsOf(look: ServerLook): readonly UrlAddress[] {
  const sender = senderOf(look);
  const { upstreamHost: host, upstreamPort: port, otherUpstreams = [] } = look.settings;
  const all = [sender, host === null || host === '' ? null : { host, port: port ?? 5432 }, ...otherUpstreams];
  return all.filter((each, at): each is UrlAddress => each !== null && all.findIndex((one) => equal(one, each)) === at);
}

/** Throws if an upstream of the standby answers as a primary. Resolves to those that run, but do not tell their role. */
export async function refuseRunningUpstream(
  look: ServerLook,
  { database, credentials }: Login,
  stop: AbortSignal,
): Promise<readonly UrlAddress[]> {
  const rejecting = upstreamsOf(look).map(async ({ host, port }) => {
    const answer = await answerOf({ host, port, database }, credentials, stop);
    if (answer === 'primary')
      throw new Error(`the primary at ${host}:${port} is still running; stop it first, or use --force`);
    return answer === 'rejects' ? [{ host, port }] : [];
  });
  return (await Promise.all(rejecting)).flat();
}

/** A standby's upstream can be the standby itself: one of several hosts, or a virtual address that has moved here. */
export async function isOwnAddress({ host, port }: UrlAddress, ownPort: number): Promise<boolean> {
  if (port !== ownPort) return false;
  const own = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  return (await resolved(host)).some((address) => own.some((each) => each.address === address));
}

async function resolved(host: string): Promise<readonly string[]> {
  return (await lookup(host, { all: true }).catch(() => [])).map(({ address }) => address);
}

/** Throws unless the keys show that an upstream that rejects the login is a standby. */
export async function refuseUnknownUpstream(
  { host, port }: UrlAddress,
  look: ServerLook,
  keys: ClusterKeys | null,
  self: string,
): Promise<void> {
  const upstream = keys?.members.get(self)?.value?.extras?.upstream ?? '';
  if (equal(senderOf(look), { host, port }) && reportedRole(keys?.members.get(upstream)) === 'replica') return;
  const addresses = await resolved(host);
  for (const key of keys?.members.values() ?? []) {
    const standby = reportedRole(key) === 'replica' ? addressOf(key) : null;
    if (standby?.port === port && (await resolved(standby.host)).some((each) => addresses.includes(each))) return;
  }
  throw new Error(
    `the server at ${host}:${port} is still running and rejects the login, so it may be the primary; stop it first, or use --force`,
  );
}

/**
 * Throws if another member is a primary, such as a standby that was promoted before this one was repointed. Resolves to where the WAL
 * ends on the standbys that have answered.
 */
export async function refuseOtherPrimary(
  keys: ClusterKeys,
  self: string,
  { database, credentials }: Login,
  stop: AbortSignal,
): Promise<ReadonlyMap<string, Lsn>> {
  const positions = new Map<string, Lsn>();
  await Promise.all(
    [...keys.members].map(async ([name, key]) => {
      const address = addressOf(key);
      if (name === self || address === null) return;
      const answer = await answerOf({ ...address, database }, credentials, stop);
      if (answer === 'primary' || (answer === 'rejects' && reportedRole(key) === 'primary'))
        throw new Error(`${name} is still running as a primary; make ${self} follow it, stop it first, or use --force`);
      if (typeof answer === 'bigint') positions.set(name, answer);
    }),
  );
  return positions;
}

/** Throws if the server of a member whose agent is gone may run as a primary. Its address may have passed to another cluster. */
export async function refuseMissingPrimary(
  keys: ClusterKeys,
  look: ServerLook,
  { database, credentials }: Login,
  stop: AbortSignal,
): Promise<void> {
  await Promise.all(
    missingMembersIn(keys).map(async ({ name, connUrl }) => {
      const address = parseUrl(connUrl ?? '');
      if (address === undefined) return;
      const answer = await ask({ ...address, database }, credentials, stop, look.systemIdentifier);
      if (answer !== 'primary' && answer !== 'rejects') return;
      const state =
        answer === 'primary' ? 'as a primary, without its agent' : 'and rejects the login, so it may be the primary';
      throw new Error(
        `${name} is still running ${state}; stop it first, or use forget-member if the server at ${address.host}:${address.port} is not that member`,
      );
    }),
  );
}

function reportedRole(key: Key<Member> | undefined): Member['role'] | undefined {
  return key?.session == null ? undefined : key.value?.role;
}

/** A standby answers with the end of its WAL. */
type Answer = 'primary' | Lsn | 'rejects' | 'none';

/** Only an answer counts: a dead host keeps its keys, and its stream, for many seconds. Fencing is the caller's job. */
async function answerOf(address: Address, credentials: Credentials, stop: AbortSignal): Promise<Answer> {
  const answer = await ask(address, credentials, stop);
  if (answer !== 'unclear') return answer;
  // The failure may be this side's, such as a certificate that it does not trust. A login without any secret shows whether a server runs.
  const ssl = { mode: 'disable', rootCert: null, cert: null, key: null } as const;
  const bare = await ask(address, { user: credentials.user, password: null, passfile: null, ssl }, stop);
  return bare === 'unclear' ? 'none' : bare;
}

/** With `system`, the primary of another database system does not count. */
async function ask(
  address: Address,
  credentials: Credentials,
  stop: AbortSignal,
  system?: string,
): Promise<Answer | 'unclear'> {
  const limit = withTimeout(stop, askMs);
  try {
    const connection = await connect(
      address,
      credentials,
      { connectTimeoutMs: askMs, statementTimeoutMs: askMs },
      limit,
    );
    try {
      if (system !== undefined && (await connection.run(systemIdentifier(), limit)) !== system) return 'none';
      return (await connection.run(standbyPosition(), limit)) ?? 'primary';
    } finally {
      await connection.close();
    }
  } catch (error) {
    stop.throwIfAborted();
    if (!(error instanceof ServerError)) return 'none';
    if (error.cause instanceof NoPasswordError || isRejection(error)) return 'rejects';
    return error.trouble === 'other' ? 'unclear' : 'none';
  }
}

/** The keys that name the other members; null = they are not known, and a warning says why. */
export async function keysOrWarning(
  reading: Promise<Pick<View, 'consul'>>,
  warn: (text: string) => void,
  signal: AbortSignal,
): Promise<ClusterKeys | null> {
  try {
    return (await reading).consul.keys;
  } catch (error) {
    signal.throwIfAborted();
    const what = error instanceof ConsulError ? 'Consul cannot be read' : 'a check on this host failed';
    warn(`${what} (${describeError(error)}), so only the upstream was checked for a running primary`);
    return null;
  }
}
