import { describeError } from '../../base/errors.ts';
import { withTimeout } from '../../base/with-timeout.ts';
import { addressOf, primariesIn } from '../../cluster/members.ts';
import { ConsulError } from '../../consul/port.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { ServerLook } from '../../domain/server.ts';
import { isInRecovery } from '../../manage/postgres/sql/recovery-state.ts';
import { connect } from '../../postgres/connection/client.ts';
import { ServerError } from '../../postgres/port.ts';
import type { Address, Credentials } from '../../postgres/settings.ts';
import type { View } from '../../turn/view.ts';

export interface Login {
  readonly database: string;
  readonly credentials: Credentials;
}

const askMs = 1_000;
/** A server that rejects the login or has no free connection is running. */
const rejections = /^(28|53)/;

/** Throws if the standby's upstream answers as a primary. */
export async function refuseRunningUpstream(
  { receiver, settings }: ServerLook,
  { database, credentials }: Login,
  stop: AbortSignal,
): Promise<void> {
  const host = receiver?.senderHost ?? settings.upstreamHost;
  const port = receiver?.senderPort ?? settings.upstreamPort;
  if (host === null || port === null) return;
  if ((await answerOf({ host, port, database }, credentials, stop)) === 'primary')
    throw new Error(`the primary at ${host}:${port} is still running; stop it first, or use --force`);
}

/** Throws if another member is a primary, such as a standby that was promoted before this one was repointed. */
export async function refuseOtherPrimary(
  keys: ClusterKeys,
  self: string,
  { database, credentials }: Login,
  stop: AbortSignal,
): Promise<void> {
  await Promise.all(
    [...keys.members].map(async ([name, key]) => {
      const address = addressOf(key);
      if (name === self || address === null) return;
      const answer = await answerOf({ ...address, database }, credentials, stop);
      if (answer === 'primary' || (answer === 'rejects' && primariesIn(keys).includes(name)))
        throw new Error(`${name} is still running as a primary; make ${self} follow it, stop it first, or use --force`);
    }),
  );
}

/** Only an answer counts: a dead host keeps its keys, and its stream, for many seconds. Fencing is the caller's job. */
async function answerOf(
  address: Address,
  credentials: Credentials,
  stop: AbortSignal,
): Promise<'primary' | 'standby' | 'rejects' | 'none'> {
  const limit = withTimeout(stop, askMs);
  try {
    const connection = await connect(
      address,
      credentials,
      { connectTimeoutMs: askMs, statementTimeoutMs: askMs },
      limit,
    );
    try {
      return (await connection.run(isInRecovery(), limit)) ? 'standby' : 'primary';
    } finally {
      await connection.close();
    }
  } catch (error) {
    stop.throwIfAborted();
    return error instanceof ServerError && rejections.test(error.sqlstate ?? '') ? 'rejects' : 'none';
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
