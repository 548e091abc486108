import { constants } from 'node:fs';
import { access, chmod, chown, mkdir, open, readFile, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { hasCode } from '../../base/errors.ts';
import { decodeAgentConfig } from '../../config/agent.ts';
import { isMap } from '../../config/field.ts';
import { readYaml } from '../../config/yaml-document.ts';
import type { Account } from '../../postgres/files/server-user.ts';
import { UsageError } from '../failure.ts';
import { fileHeader } from './config-file.ts';

/** Null = there is no file, or nothing is set in it, as in the one that a package installs. */
export async function presentFile(path: string): Promise<string | null> {
  const text = await readFile(path, 'utf8').catch((error: unknown) => {
    if (hasCode(error, 'ENOENT')) return null;
    throw error;
  });
  if (text === null) return null;
  const document = readYaml(text);
  const says = 'problems' in document || (isMap(document.value) ? Object.keys(document.value).length > 0 : true);
  return says && !('value' in document && document.value === null) ? text : null;
}

/** PATRONICTL_CONFIG_FILE often names Patroni's or patronictl's own file, which must not be replaced by accident. */
export async function refusePatronisFile(path: string): Promise<void> {
  const text = await presentFile(path);
  if (text === null || text.startsWith(fileHeader)) return;
  const read = decodeAgentConfig(text, {});
  if ('config' in read && !read.config.patroni.isUsable) return;
  throw new UsageError(
    `PATRONICTL_CONFIG_FILE names ${path}, which may belong to Patroni or patronictl; name the file to write with -c`,
  );
}

/** Called early, so that nobody answers questions before this fails. */
export async function refuseUnwritable(path: string): Promise<void> {
  for (let folder = dirname(path); ; folder = dirname(folder)) {
    try {
      await access(folder, constants.W_OK);
      return;
    } catch (error) {
      if (hasCode(error, 'ENOENT') && folder !== dirname(folder)) continue;
      throw new Error(`could not write ${path}; run this as root, or name another file with -c`, {
        cause: error,
      });
    }
  }
}

/**
 * Writes the whole file or nothing. The file belongs to the user who runs this. If that is root, the agent can read it
 * by the group of its user.
 */
export async function writeConfigFile(path: string, text: string, reader: Account | null): Promise<void> {
  const folder = dirname(path);
  await mkdir(folder, { recursive: true, mode: 0o755 });
  const draft = join(folder, `.${basename(path)}.new`);
  await rm(draft, { force: true });
  try {
    const file = await open(draft, 'wx', 0o600);
    try {
      await file.writeFile(text);
      if (process.geteuid?.() === 0 && reader !== null) await chown(draft, 0, reader.gid);
      await chmod(draft, 0o640);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(draft, path);
  } catch (error) {
    await rm(draft, { force: true });
    throw error;
  }
}
