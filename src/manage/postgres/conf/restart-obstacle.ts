import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { ServerError } from '../../../postgres/port.ts';
import { configOptions } from './server-conf.ts';
import { startObstacle } from './start-check.ts';
import { recordWorkingSettings } from './working-settings.ts';

/** Why a running server would not start again; null = no obstacle was found. Also records the settings to return to. */
export async function restartObstacle(work: ManagedContext, signal: AbortSignal): Promise<string | null> {
  const inFiles = await startObstacle(work, configOptions(work), signal);
  try {
    const inHba = await recordWorkingSettings(work, 'running', signal);
    return inFiles ?? inHba;
  } catch (error) {
    if (error instanceof ServerError && error.trouble === 'refused') return inFiles ?? error.message;
    throw error;
  }
}
