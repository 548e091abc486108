// Rewinding or copying the data, and installing the slots in the result, with the code of `ha: manage`.

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describeError } from '../../../base/errors.ts';
import { currentStatus } from '../../../cluster/members.ts';
import { type ClusterKeys, leaderName } from '../../../domain/cluster.ts';
import { measuringPauseMs, type Measurements, progressFrom, withMeasurement } from '../../../domain/progress.ts';
import type { DataSource } from '../../../domain/source.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { slotsBeforeStart } from '../../../manage/plan/first-slots.ts';
import { copyMeter } from '../../../manage/postgres/data/copy-progress.ts';
import { inspect } from '../../../manage/postgres/data/inspect.ts';
import { bringSlots } from '../../../manage/postgres/rebuild/bring-slots.ts';
import { cloneData } from '../../../manage/postgres/rebuild/clone.ts';
import { removeData } from '../../../manage/postgres/rebuild/empty-directory.ts';
import { rewindData } from '../../../manage/postgres/rebuild/rewind.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { refuseNewerFiles } from '../../../postgres/files/newer-files.ts';
import { ServerError } from '../../../postgres/port.ts';
import { dryTurn } from '../../dry-turn.ts';
import type { Host } from '../../host/host-command.ts';
import type { progressDisplay } from '../../terminal/progress-display.ts';
import { programVersion } from '../../version.ts';
import type { Discarded } from '../choose-step.ts';
import type { Primary } from './primary.ts';
import type { Stream } from './stream.ts';

export interface Replacement {
  readonly host: Host;
  readonly primary: Primary;
  readonly stream: Stream;
  readonly discarded: Discarded | null;
  readonly show: ReturnType<typeof progressDisplay>;
}

/** The session of a former leader whose host has failed ends within this time. */
const leaderWithinMs = 70_000;

export async function rewind(replacement: Replacement): Promise<void> {
  const { host, primary } = replacement;
  try {
    await withProgress(replacement, 'rewind', (work) => rewindData(work, sourceOf(primary), '', host.stop));
  } catch (cause) {
    if (!(cause instanceof ServerError && cause.trouble === 'other')) throw cause;
    throw new Error('the rewind has failed, and slotkeeper rejoin --rebuild takes a base backup instead', { cause });
  } finally {
    // It has passed `restore_command` to pg_rewind.
    await rm(join(host.work.place.configDir, storedFiles.upstream.name), { force: true });
  }
}

export function takeBaseBackup(replacement: Replacement): Promise<void> {
  const { host, primary, discarded } = replacement;
  return withProgress(replacement, 'clone', async (work) => {
    await removeData(work, discarded?.from === null ? 'stray' : 'own', host.stop);
    await cloneData(work, sourceOf(primary), '', { names: [], isAskedFor: true }, host.stop);
  });
}

function sourceOf({ name, address, systemIdentifier, timeline }: Primary): DataSource {
  return { member: name, ...address, slot: null, expected: { systemIdentifier, primaryTimeline: timeline } };
}

async function withProgress(
  { host, primary, stream, show }: Replacement,
  operation: 'clone' | 'rewind',
  act: (work: ManagedContext) => Promise<void>,
): Promise<void> {
  const { settings, place } = host.work;
  const { clock } = settings;
  await refuseNewerFiles(place.directory);
  const meter = copyMeter();
  const ended = new AbortController();
  const beganAtMs = clock.monotonicMs();
  const report = async (): Promise<void> => {
    let measurements: Measurements = [];
    await pause(clock, measuringPauseMs(0), ended.signal);
    while (!ended.signal.aborted) {
      measurements = withMeasurement(measurements, await meter.read(), clock.monotonicMs());
      const progress = progressFrom(operation, primary.name, measurements);
      show({ ...progress, member: settings.member }, clock.monotonicMs() - beganAtMs);
      await pause(clock, measuringPauseMs(0), ended.signal);
    }
  };
  const reporting = report();
  const replication = stream.role ?? settings.replication;
  try {
    await act({ ...host.work, settings: { ...settings, replication }, measureBy: meter.measureBy });
  } finally {
    ended.abort();
    await reporting;
    // Only the programs that have just ended needed these passwords.
    for (const ending of ['', ...Object.values(storedFiles.pgpass.endings)])
      await rm(place.pgpass + ending, { force: true });
  }
}

/** Does nothing unless the data is a new copy. A failure is only a warning, because the agent copies what is missing. */
export async function installSlots(host: Host, primary: Primary): Promise<void> {
  const { config, work, say, stop } = host;
  const disk = await inspect(work, stop);
  if (disk.kind !== 'cluster' || !disk.isCopy) return;
  const isPublished = (keys: ClusterKeys): boolean => leaderName(keys) === primary.name && currentStatus(keys) !== null;
  try {
    if (!isPublished(await host.awaitKeys(0, isPublished)))
      say(`Waiting for the agent on ${primary.name} to publish its slots.`);
    if (!isPublished(await host.awaitKeys(leaderWithinMs, isPublished)))
      throw new Error(`the agent on ${primary.name} has not published them`);
    const request = slotsBeforeStart((await dryTurn(config, programVersion(), 'assumed', stop)).view, disk);
    if (request === null) return;
    const { copied, skipped } = await bringSlots(work, request, stop);
    if (copied.length > 0) say(`Installed ${copied.length === 1 ? '1 slot' : `${copied.length} slots`}.`);
    for (const { name, why } of skipped) say(`Slot ${name} was not installed: ${why}.`);
  } catch (error) {
    stop.throwIfAborted();
    say(`The slots were not installed: ${describeError(error)}. The agent copies them later.`);
  }
}
