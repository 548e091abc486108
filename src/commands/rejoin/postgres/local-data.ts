// What the local data directory holds, and what its configuration says.

import { join } from 'node:path';
import { sentenceOf } from '../../../domain/reason.ts';
import { majorOf } from '../../../manage/postgres/conf/own-server.ts';
import { inspect } from '../../../manage/postgres/data/inspect.ts';
import { isUnstartedBackup } from '../../../postgres/files/backup-label.ts';
import { postmasterPid } from '../../../postgres/files/data-directory.ts';
import { exists } from '../../../postgres/files/exists.ts';
import { readLockFile } from '../../../postgres/files/lock-file.ts';
import { hasBeenStandby } from '../../../postgres/files/recovery-signal.ts';
import type { Host } from '../../host/host-command.ts';
import { configured } from '../../host/host-settings.ts';
import type { LocalData } from '../choose-step.ts';
import { onPrimary, type Primary } from './primary.ts';
import { lacksWalAfterRewind, relationTo } from './relation.ts';

/** Earlier versions cannot change `primary_conninfo` by a reload. */
const oldestMajor = 13;

/** Throws if the local server runs as a primary. One that does not answer must be shown to be a standby. */
export async function refuseLocalPrimary({ config, work, ports, stop }: Host): Promise<void> {
  const { directory } = work.place;
  // The agent may stop or start the server for a file copy meanwhile.
  const wasRunning = (await postmasterPid(directory)) !== null;
  const look = await ports.server.look(stop).catch(() => null);
  const isRunning = (await postmasterPid(directory)) !== null;
  if (look !== null && !wasRunning && !isRunning)
    throw new Error(`the server on port ${work.settings.address.port} does not use ${directory.root}`);
  const isStandby = look === null ? isRunning && (await isStandbyByFiles(directory.root)) : look.role === 'standby';
  if (isRunning && !isStandby)
    throw new Error(
      `${config.name} is running as a primary. For a switchover, run slotkeeper demote; if it is a former primary, stop it first`,
    );
}

/** For the first moment of its start, the control file still shows the server's former role. */
async function isStandbyByFiles(root: string): Promise<boolean> {
  const isStarting = (await readLockFile(root))?.status === 'starting';
  return (isStarting && (await exists(join(root, 'standby.signal')))) || hasBeenStandby(root);
}

/** With `isReplaced`, data that cannot be compared with the primary's is no obstacle. Throws for another cluster's data. */
export async function localData(host: Host, primary: Primary, isReplaced: boolean): Promise<LocalData> {
  const { work, ports, stop } = host;
  const { directory } = work.place;
  const disk = await inspect(work, stop);
  if (disk.kind === 'empty' || disk.kind === 'unfinished') return { kind: disk.kind };
  if (disk.kind === 'foreign') throw new Error(`${directory.root} is not a data directory: it contains ${disk.what}`);
  const { control } = disk;
  if (control.systemIdentifier !== primary.systemIdentifier) {
    const why = { identifier: control.systemIdentifier, scope: primary.systemIdentifier };
    throw new Error(
      `${sentenceOf({ code: 'foreign_to_scope', ...why })}; check postgresql.data_dir, or move that data away`,
    );
  }
  if ((await majorOf(work)) < oldestMajor)
    throw new Error(`rejoin needs PostgreSQL ${oldestMajor} or later; "Fail over" in the manual lists its steps`);
  const isRunning = (await postmasterPid(directory)) !== null;
  const isBackup = !isRunning && (await isUnstartedBackup(directory));
  if (disk.isCopy && !isRunning && !isBackup)
    return { kind: 'rewound', isLeftBehind: !isReplaced && (await isLeftBehindByRewind(host, primary)) };
  const replayed = isRunning ? ((await ports.server.look(stop).catch(() => null))?.replayedLsn ?? null) : null;
  const hasArchive = (await configured(host)).restore_command !== '';
  const relation = await onPrimary(host, primary.address, (connection) =>
    relationTo(primary, connection, { directory, control, replayed, hasArchive }, stop),
  ).catch((error: unknown) => {
    if (!isReplaced || stop.aborted) throw error;
    return { kind: 'diverged', discarded: { from: null, commits: null }, obstacle: null } as const;
  });
  if (isBackup && relation.kind === 'diverged')
    return {
      kind: 'data',
      isRunning,
      relation: { ...relation, obstacle: 'a backup that was never started cannot be rewound' },
    };
  return { kind: 'data', isRunning, relation };
}

export async function isLeftBehindByRewind(host: Host, primary: Primary): Promise<boolean> {
  if ((await configured(host)).restore_command !== '') return false;
  return onPrimary(host, primary.address, (connection) =>
    lacksWalAfterRewind(primary, connection, host.work.place.directory, host.stop),
  );
}
