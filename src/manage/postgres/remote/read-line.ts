import type { RemoteLine, Upstream } from '../../../domain/lead.ts';
import { connect } from '../../../postgres/connection/client.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { ServerError } from '../../../postgres/port.ts';
import { identifySystem } from '../../../postgres/sql/identify-system.ts';
import { timelineHistory } from '../../../postgres/sql/timeline-history.ts';
import { historyOf } from '../../../postgres/wal/timeline-history.ts';
import { replicationRole } from '../conf/upstream-conf.ts';
import { isInRecovery } from '../sql/recovery-state.ts';

/** On a replication connection, because the answer is needed for streaming: every role that may stream may ask. */
export async function readLine(
  work: ManagedContext,
  source: Upstream,
  systemIdentifier: string,
  signal: AbortSignal,
): Promise<RemoteLine> {
  const { address, timeouts } = work.settings;
  const place = { host: source.host, port: source.port, database: address.database };
  const options = { connectTimeoutMs: timeouts.connectMs, statementTimeoutMs: timeouts.lookMs, replication: true };
  const connection = await connect(place, replicationRole(work), options, signal);
  try {
    const system = await connection.run(identifySystem(), signal);
    if (system.systemIdentifier !== systemIdentifier) {
      const why = `the system identifier of ${source.host}:${source.port} is ${system.systemIdentifier}, not ${systemIdentifier}`;
      throw new ServerError(`read the timelines: ${why}`, 'refused', null);
    }
    const { timeline } = system;
    // Timeline 1 has no history file.
    const switches = timeline === 1 ? [] : await connection.run(timelineHistory(timeline), signal);
    const isPrimary = !(await connection.run(isInRecovery(), signal));
    const here = await historyOf(work.place.directory, timeline);
    return { timeline, switches, isPrimary, beganHere: here.at(-1)?.lsn ?? null };
  } finally {
    await connection.close();
  }
}
