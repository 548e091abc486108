import type { Subscription } from 'rxjs';
import { withTimeout } from '../../../base/with-timeout.ts';
import type { Upstream } from '../../../domain/lead.ts';
import { maxLsn } from '../../../domain/lsn.ts';
import type { RemoteQuestion, RemoteSlots, RemoteStandbyEnd } from '../../../domain/remote-slots.ts';
import { eachServer } from '../../../domain/url.ts';
import { connect, type Connection } from '../../../postgres/connection/client.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { ServerError } from '../../../postgres/port.ts';
import { logStandbySnapshot } from '../../../postgres/sql/log-standby-snapshot.ts';
import { replicationRole } from '../conf/upstream-conf.ts';
import { mayLogSnapshot, remoteSlots } from '../sql/remote-slots.ts';

/** Longer than the time between two questions. When an agent stops asking, its connection is closed after this time. */
const idleMs = 5_000;

type Answer = RemoteSlots | RemoteStandbyEnd;
type Reader = (work: ManagedContext, question: RemoteQuestion, signal: AbortSignal) => Promise<Answer>;

/**
 * Asks a remote primary for its slots, as the role that streams from there. Of several servers, the last known primary is asked
 * first. The answer is that of a standby only if all of them are standbys, because a silent one may be the primary.
 */
export function remoteReader(): Reader {
  const readers: Reader[] = [];
  let primary = 0;
  return async (work, question, signal) => {
    const { member, slot } = question.source;
    const asks = eachServer(question.source).map((server, index) => () => {
      const read = (readers[index] ??= serverReader());
      return read(work, { ...question, source: { member, slot, ...server } }, signal);
    });
    const usual = asks[primary]?.();
    const answer = await usual?.catch(() => undefined);
    if (answer !== undefined && !('standbyEnd' in answer)) return answer;
    const all = asks.map((again, index) => (index === primary && usual !== undefined ? usual : again()));
    const found = (await Promise.allSettled(all)).findIndex(
      (result) => result.status === 'fulfilled' && !('standbyEnd' in result.value),
    );
    const slots = all[found];
    if (slots === undefined) return furthest(await Promise.all(all));
    primary = found;
    return slots;
  };
}

function furthest(answers: readonly Answer[]): RemoteStandbyEnd {
  const ends = answers.flatMap((answer) => ('standbyEnd' in answer ? (answer.standbyEnd ?? []) : []));
  return { standbyEnd: ends.length === 0 ? null : ends.reduce(maxLsn) };
}

/** All questions to one server use one connection: each new one would cost that server a process, and a line in its log. */
function serverReader(): Reader {
  let kept: { readonly place: string; readonly connection: Connection; readonly expiry: Subscription } | null = null;

  const open = async ({ settings, ...work }: ManagedContext, { host, port }: Upstream, signal: AbortSignal) => {
    const place = `${host} ${port}`;
    const before = kept;
    kept = null;
    before?.expiry.unsubscribe();
    if (before?.place === place && before.connection.isOpen()) return { place, connection: before.connection };
    void before?.connection.close();
    const { address, timeouts } = settings;
    const connection = await connect(
      { host, port, database: address.database },
      replicationRole({ settings, ...work }),
      { connectTimeoutMs: timeouts.connectMs, statementTimeoutMs: timeouts.lookMs },
      signal,
    );
    return { place, connection };
  };

  return async (work, question, signal) => {
    const { source } = question;
    const { place, connection } = await open(work, source, signal);
    // If the network connection is broken, the server's own statement timeout does not reach us.
    const limited = withTimeout(signal, 2 * work.settings.timeouts.lookMs);
    try {
      const slots = await ask(connection, question, limited);
      const expiry = work.settings.clock.scheduler.schedule(() => {
        kept = null;
        void connection.close();
      }, idleMs);
      kept = { place, connection, expiry };
      return slots;
    } catch (error) {
      // The connection is not used again, because the address may lead to another server next time. Nor is its end
      // awaited: over a broken network that could take long.
      void connection.close();
      if (signal.aborted || !limited.aborted) throw error;
      throw new ServerError(`read the slots: ${source.host}:${source.port} does not answer`, 'timeout', null);
    }
  };
}

async function ask(
  connection: Connection,
  { source: { host, port }, systemIdentifier, logsSnapshot }: RemoteQuestion,
  signal: AbortSignal,
): Promise<RemoteSlots | RemoteStandbyEnd> {
  const read = await connection.run(remoteSlots(), signal);
  if (read.systemIdentifier !== systemIdentifier) {
    const why = `the system identifier of ${host}:${port} is ${read.systemIdentifier}, not ${systemIdentifier}`;
    throw new ServerError(`read the slots: ${why}`, 'refused', sqlstate.objectNotInPrerequisiteState);
  }
  // PostgreSQL itself does this only every 15 seconds, and only while something is written. A standby refuses it.
  if (logsSnapshot && !('standbyEnd' in read.answer) && (await connection.run(mayLogSnapshot(), signal)))
    await connection.run(logStandbySnapshot(), signal);
  return read.answer;
}
