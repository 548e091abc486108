import type { ServerPlan } from '../../../domain/managed.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { isStandbyOnDisk, signalStandby } from '../../../postgres/files/recovery-signal.ts';
import { giveTimelinesBack } from '../../../postgres/files/taken-timelines.ts';
import { ServerError } from '../../../postgres/port.ts';
import { majorOf } from '../conf/own-server.ts';
import { writeUpstream } from '../conf/upstream-conf.ts';
import { signalReload } from './configure.ts';
import { restartServer } from './restart.ts';

/** From this version on, a walreceiver uses a new `primary_conninfo` after a reload. */
const reloadIsEnoughSince = 13;

export async function followUpstream(work: ManagedContext, plan: ServerPlan, signal: AbortSignal): Promise<void> {
  const major = await majorOf(work);
  if (!(await isStandbyOnDisk(work.place.directory, major))) {
    throw new ServerError('follow: the server is not a standby', 'refused', null);
  }
  await giveTimelinesBack(work.place.directory);
  const changed = await writeUpstream(work, plan, major);
  // If somebody has started the marked data of a primary, it is a standby's from now on. This removes the mark.
  await signalStandby(work.place.directory, major);
  if (major < reloadIsEnoughSince) {
    if (changed) await restartServer(work, plan, signal);
    return;
  }
  // Also when nothing changed: an earlier agent may have written the file and been killed before the reload.
  await signalReload(work);
}
