import { join } from 'node:path';
import { settingLine } from '../../../postgres/conf/conf-text.ts';
import { type DataDirectory, ownershipOf } from '../../../postgres/files/data-directory.ts';
import { replaceFile, textOf } from '../../../postgres/files/durable-file.ts';

/** Commands that keep everybody else from starting a server on the data. */
export type ForbiddingCommand = 'upgrade' | 'restore-slots';

const forbiddenBy: Readonly<Record<ForbiddingCommand, string>> = {
  upgrade: settingLine('hba_file', '/slotkeeper upgrade has not come to its end. Say it again, or with --undo'),
  'restore-slots': settingLine('hba_file', '/slotkeeper restore-slots was broken off. Restore the backup again'),
};

const fileIn = ({ root }: DataDirectory): string => join(root, 'postgresql.auto.conf');

/**
 * From now on a server that somebody else starts on this data ends at once, and its log says why. That may be the
 * distribution's unit after a reboot, or Puppet. PostgreSQL does not start without its `hba_file`, and this is the last
 * configuration file that it reads. Our own starts name another `hba_file` by an option, which takes precedence.
 */
export async function forbidStart(directory: DataDirectory, command: ForbiddingCommand): Promise<void> {
  await allowStart(directory, command);
  const text = (await textOf(fileIn(directory))) ?? '';
  const separator = text === '' || text.endsWith('\n') ? '' : '\n';
  await replaceFile(fileIn(directory), `${text}${separator}${forbiddenBy[command]}\n`, await ownershipOf(directory));
}

/** Lets everybody start a server there again. Resolves to whether that was barred. */
export async function allowStart(directory: DataDirectory, command: ForbiddingCommand): Promise<boolean> {
  const lines = ((await textOf(fileIn(directory))) ?? '').split('\n');
  const left = lines.filter((line) => line !== forbiddenBy[command]);
  if (left.length === lines.length) return false;
  await replaceFile(fileIn(directory), left.join('\n'), await ownershipOf(directory));
  return true;
}

export async function isStartForbidden(directory: DataDirectory): Promise<boolean> {
  const lines = ((await textOf(fileIn(directory))) ?? '').split('\n');
  return Object.values(forbiddenBy).some((line) => lines.includes(line));
}
