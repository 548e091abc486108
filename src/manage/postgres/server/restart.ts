import type { PendingRestart, ServerPlan } from '../../../domain/managed.ts';
import { type Reason, sentenceOf } from '../../../domain/reason.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { isStandbyOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { ServerError } from '../../../postgres/port.ts';
import { recoveryTarget } from '../../../postgres/sql/recovery-target.ts';
import { foreignTimeline } from '../../../postgres/wal/archive-timeline.ts';
import { connectLocally, majorOf } from '../conf/own-server.ts';
import { restartObstacle } from '../conf/restart-obstacle.ts';
import { controlData } from '../data/inspect.ts';
import { revertedBecause } from './fallback.ts';
import { rejectedPassword } from './password-check.ts';
import { checkpointLocally, startServer, stopServer } from './run-server.ts';

/**
 * Stops and starts the server in its role. A primary writes a checkpoint while it still serves, so that the one at its
 * shutdown has little to do.
 */
export async function restartServer(
  work: ManagedContext,
  plan: ServerPlan,
  signal: AbortSignal,
): Promise<PendingRestart> {
  const obstacle = await restartObstacle(work, signal);
  if (obstacle !== null)
    throw new ServerError(
      `restart: the server was not stopped, because it would fail to start: ${obstacle}`,
      'refused',
      null,
    );
  // A standby whose signal file was deleted would come back as a second primary.
  const isStandby =
    (await isStandbyOnDisk(work.place.directory, await majorOf(work))) ||
    (await controlData(work, signal)).state === 'in archive recovery';
  const foreign = isStandby ? await foreignTimelineOf(work, signal) : null;
  if (foreign !== null)
    throw new ServerError(`restart: the server was not stopped, because ${foreign}`, 'refused', null);
  const rejected = await rejectedPassword(work, isStandby ? plan.upstream : null, signal);
  if (rejected !== null) {
    const why: Reason = { code: 'password_rejected', message: rejected.message };
    throw new ServerError(`restart: the server was not stopped, because ${sentenceOf(why)}`, 'refused', null);
  }
  if (!isStandby) await checkpointLocally(work, signal).catch(() => undefined);
  await stopServer(work, signal, []);
  const pending = await startServer(work, plan, isStandby ? 'standby' : 'as_it_is', signal);
  const reverted = await revertedBecause(work, signal);
  if (reverted !== null) throw new ServerError(reverted, 'refused', null);
  return pending;
}

/** A server that accepts no connections is not checked, because a restart cannot make it worse. */
async function foreignTimelineOf(work: ManagedContext, signal: AbortSignal): Promise<string | null> {
  const connection = await connectLocally(work, signal).catch(() => null);
  if (connection === null) return null;
  const place = { root: work.place.directory.root, user: work.user, clock: work.settings.clock };
  try {
    return await foreignTimeline(await connection.run(recoveryTarget(), signal), place, signal);
  } finally {
    await connection.close();
  }
}
