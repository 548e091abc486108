import type { ServerLook } from '../../domain/server.ts';
import type { Connection } from '../connection/client.ts';
import { controlTimeline } from '../sql/control-timeline.ts';
import { identifySystem } from '../sql/identify-system.ts';
import type { LookRow } from '../sql/look.ts';
import type { Statement } from '../connection/statement.ts';

type Timeline = Pick<ServerLook, 'timeline' | 'timelineMayBeStale'>;

export interface TimelineSources {
  /** Whether the write barrier is up, so that a new connection would wait for the end of the promotion. */
  readonly isBarred?: () => Promise<boolean>;
  readonly replicationConnection: (signal: AbortSignal) => Promise<Connection>;
  readonly ask: <Result>(statement: Statement<Result>, signal: AbortSignal) => Promise<Result>;
}

/**
 * A standby's timeline (FACTS 4). While it streams, the walreceiver tells it. Otherwise `IDENTIFY_SYSTEM` does, on its
 * own connection. That answer holds until more WAL is received or replayed, because a timeline switch is itself a WAL
 * record. For a role that may not replicate, the control file is the next best source.
 */
export function standbyTimeline(sources: TimelineSources): (row: LookRow, signal: AbortSignal) => Promise<Timeline> {
  let known: { readonly at: string; readonly timeline: number } | null = null;

  const identify = async (signal: AbortSignal): Promise<number> => {
    const connection = await sources.replicationConnection(signal);
    try {
      return (await connection.run(identifySystem(), signal)).timeline;
    } finally {
      await connection.close();
    }
  };

  return async (row, signal) => {
    // In any other status there is no stream, perhaps for long. 0 means that nothing has been received yet.
    const received = row.receiver?.status === 'streaming' ? row.receiver.receivedTimeline : null;
    if (received !== null && received > 0) {
      known = { at: 'streaming', timeline: received };
      return { timeline: received };
    }
    const at = `${row.startedAtMs} ${row.receivedLsn ?? '-'} ${row.replayedLsn ?? '-'}`;
    if (known !== null && (known.at === at || (await sources.isBarred?.()) === true))
      return { timeline: known.timeline };
    try {
      const timeline = await identify(signal);
      known = { at, timeline };
      return { timeline };
    } catch (error) {
      if (signal.aborted) throw error;
      return { timeline: await sources.ask(controlTimeline(), signal), timelineMayBeStale: true };
    }
  };
}
