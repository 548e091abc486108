// Tries what an agent does to a server, from wherever this process was started, and prints each result.

import { describeError } from '../../../src/base/errors.ts';
import { barrierFindings } from '../../../src/commands/doctor/barrier-checkup.ts';
import { fence } from '../../../src/manage/lifeline/fence.ts';
import { readMachineState } from '../../../src/manage/lifeline/machine-state.ts';
import { refuseOtherServer, refuseWithoutPrograms } from '../../../src/manage/postgres/conf/own-server.ts';
import { requestPromotion } from '../../../src/manage/postgres/promotion/promote-signal.ts';
import { stopFast } from '../../../src/manage/postgres/server/stop-server.ts';
import { whyUnrestartable } from '../../../src/postgres/control/unrestartable.ts';
import { dataDirectory, postmasterPid, reloadPostmaster } from '../../../src/postgres/files/data-directory.ts';
import { findServer } from '../../../src/postgres/files/server-processes.ts';
import type { ManagedServerSettings } from '../../../src/postgres/managed-settings.ts';
import { probeServer } from '../../../src/postgres/monitor/probe.ts';
import { startGuard } from '../../../src/postgres/promotion/suspension.ts';
import { systemClock } from '../../support/system-clock.ts';

const settings = JSON.parse(process.argv[2] ?? '') as ManagedServerSettings;
const { dataDir } = settings;
const directory = dataDirectory(dataDir);
const never = new AbortController().signal;
const restart = (binDir: string | null): Promise<string | null> =>
  whyUnrestartable(dataDir, { kind: 'pg_ctl', binDir, logFile: null }, 'answering');
const attempts = {
  admitWithoutPrograms: () => refuseWithoutPrograms({ ...settings, binDir: '/nonexistent' }),
  restart: () => restart(settings.binDir),
  restartWithoutPrograms: () => restart('/nonexistent'),
  admit: () => refuseOtherServer(settings),
  find: () => postmasterPid(directory),
  probe: async () => (await probeServer(dataDir, settings, { trouble: 'not_running', sqlstate: null })).probe.processes,
  lifeline: async () => (await readMachineState(dataDir, null, false)).server,
  reload: () => reloadPostmaster(directory),
  promote: () => requestPromotion(directory, never),
  suspend: async () => (await startGuard(directory, (await findServer(dataDir)).postmaster!)).end(),
  doctor: () => barrierFindings(settings.member, dataDir),
  stop: () => stopFast(directory, null, systemClock, never),
  fence: () => fenceWithDisk(),
};

/** A fence waits only a moment for the disk, which on a busy machine can be too short to read the lock file. */
async function fenceWithDisk(triesLeft = 20): Promise<string | null> {
  const { trouble } = await fence(dataDir, null);
  return triesLeft > 0 && trouble?.startsWith('could not determine') === true ? fenceWithDisk(triesLeft - 1) : trouble;
}

export type Attempt = keyof typeof attempts;

const results: Partial<Record<Attempt, unknown>> = {};
for (const name of process.argv.slice(3) as Attempt[])
  results[name] = (await attempts[name]().catch(describeError)) ?? null;
process.stdout.write(JSON.stringify(results));
