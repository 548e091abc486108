import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type DataDirectory, ownershipOf } from './data-directory.ts';
import { isMissing, replaceFile, syncDirectory } from './durable-file.ts';
import { clusterStateIn } from './control-data.ts';

/** From this version on a signal file makes a standby, and the settings of `recovery.conf` are ordinary settings. */
export const signalFilesSince = 12;

const standbySignal = 'standby.signal';
const recoverySignal = 'recovery.signal';
export const recoveryConf = 'recovery.conf';

/** PostgreSQL's major version of the data; null = this is no data directory. */
export async function majorOnDisk(directory: DataDirectory): Promise<number | null> {
  try {
    const text = (await readFile(join(directory.root, 'PG_VERSION'), 'utf8')).trim();
    return /^\d+(\.\d+)?$/.test(text) ? Math.floor(Number(text)) : null;
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}

/** Whether it is the data of a standby. That of a primary which is only marked as a standby's (`markPrimary`) is not. */
export async function isStandbyOnDisk(directory: DataDirectory, major: number): Promise<boolean> {
  const text = await signalText(directory.root, major >= signalFilesSince ? standbySignal : recoveryConf);
  return text !== null && !(text.startsWith(markHeader) && !(await hasBeenStandby(directory.root)));
}

const markHeader = '# slotkeeper: this is the data of a primary.';

/**
 * PostgreSQL reads these files only at its start, and ignores the contents of `standby.signal`. So the text can explain
 * to people why a former primary does not accept writes.
 */
const mark = `${markHeader}
# Only its agent starts it as a primary, because another member may be the leader by now. Otherwise it starts as a standby.
# In a restored backup, remove this file before the first start, or recovery never ends.
# To run it without slotkeeper, use pg_ctl promote, or remove this file while the server is stopped.
standby_mode = 'on'
`;

/**
 * Marks the data of a running primary as that of a standby. If the server is then started without its agent, it accepts
 * no writes: neither from clients nor from its own subscriptions or jobs.
 */
export async function markPrimary(directory: DataDirectory, major: number): Promise<void> {
  const path = join(directory.root, major >= signalFilesSince ? standbySignal : recoveryConf);
  await replaceFile(path, mark, await ownershipOf(directory));
}

/** Whether the data is that of a primary, but marked so that only its agent starts it as one. */
export async function isMarkedPrimary(root: string): Promise<boolean> {
  const texts = [await signalText(root, standbySignal), await signalText(root, recoveryConf)];
  return texts.some((text) => text?.startsWith(markHeader) === true) && !(await hasBeenStandby(root));
}

/** Removes the mark, so that the next start makes a primary. */
export async function unmarkPrimary(directory: DataDirectory): Promise<void> {
  if (await isMarkedPrimary(directory.root)) await removeRecoverySignals(directory);
}

/** What stands in `recovery.signal`; null = there is none. */
export function recoverySignalText({ root }: DataDirectory): Promise<string | null> {
  return signalText(root, recoverySignal);
}

async function signalText(root: string, name: string): Promise<string | null> {
  try {
    return await readFile(join(root, name), 'utf8');
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}

/** Whether the server was last in recovery, by the control file. Somebody may have started a primary's marked data as a standby. */
export async function hasBeenStandby(root: string): Promise<boolean> {
  const control = await readFile(join(root, 'global', 'pg_control'));
  const state = clusterStateIn(control);
  return state === 'shut down in recovery' || state === 'in archive recovery';
}

/** From the next start on it is a standby. Below 12, the `recovery.conf` of a standby stays as it is. */
export async function signalStandby(directory: DataDirectory, major: number): Promise<void> {
  const owner = await ownershipOf(directory);
  if (major >= signalFilesSince) {
    await replaceFile(join(directory.root, standbySignal), '', owner);
    await rm(join(directory.root, recoverySignal), { force: true });
  } else if (!(await isStandbyOnDisk(directory, major))) {
    await replaceFile(join(directory.root, recoveryConf), "standby_mode = 'on'\n", owner);
  }
}

/** At the next start it recovers to its recovery target, and then becomes a primary. `text` is for people: PostgreSQL reads only the name. */
export async function signalRecovery(directory: DataDirectory, text = ''): Promise<void> {
  await replaceFile(join(directory.root, recoverySignal), text, await ownershipOf(directory));
  await rm(join(directory.root, standbySignal), { force: true });
}

/** From the next start on it is a primary. */
export async function removeRecoverySignals(directory: DataDirectory): Promise<void> {
  for (const name of [standbySignal, recoverySignal, recoveryConf]) {
    await rm(join(directory.root, name), { force: true });
  }
  await syncDirectory(directory.root);
}
