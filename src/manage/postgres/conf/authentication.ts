import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { ServerPlan } from '../../../domain/managed.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import { settingLine } from '../../../postgres/conf/conf-text.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { ownershipOf } from '../../../postgres/files/data-directory.ts';
import { replaceFile, writeSynced } from '../../../postgres/files/durable-file.ts';
import { exists } from '../../../postgres/files/exists.ts';
import { configuredValues } from './configured-values.ts';
import { lastStartOptions } from './layout.ts';

/** Settings that name a file which decides who can log in. */
export const authenticationFiles: readonly string[] = [
  'hba_file',
  'ident_file',
  'ssl_ca_file',
  'ssl_cert_file',
  'ssl_crl_file',
  'ssl_key_file',
  'krb_server_keyfile',
];

export const authenticationSettings: readonly string[] = [
  ...authenticationFiles,
  'ssl',
  'ssl_ciphers',
  'password_encryption',
  'unix_socket_group',
  'unix_socket_permissions',
];

/**
 * Lines for the top of `postgresql.conf`, which every later line overrides. Without them PostgreSQL looks for these
 * files in the data directory, wherever `postgresql.conf` is.
 */
export async function authenticationDefaults({ place, settings }: ManagedContext): Promise<readonly string[]> {
  const { root } = place.directory;
  if (place.configDir === root) return [];
  const lines: string[] = [];
  for (const [setting, name] of Object.entries({ hba_file: 'pg_hba.conf', ident_file: 'pg_ident.conf' })) {
    const path = join(place.configDir, name);
    if ((await exists(path)) && (settings.configDir !== null || !(await exists(join(root, name)))))
      lines.push(`${settingLine(setting, path)} # default`);
  }
  return lines;
}

/**
 * Runs before slotkeeper first replaces `postgresql.conf`. Saves the authentication settings that would be lost: those
 * on the server's command line, and those in a file that another manager has generated. `included`: the lines with
 * which the new file includes the operator's configuration.
 */
export async function carryAuthentication(
  work: ManagedContext,
  plan: ServerPlan,
  included: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { configDir, directory } = work.place;
  const options = await lastStartOptions(directory.root);
  // The configuration of a copy that was never started here describes another server.
  if (options === null) return;
  const names = authenticationSettings.filter((name) => !Object.hasOwn(plan.parameters, name));
  const owner = await ownershipOf(directory);
  const draft = join(configDir, storedFiles.authenticationDraft.name);
  try {
    await writeSynced(draft, `${[...(await authenticationDefaults(work)), ...included].join('\n')}\n`, owner);
    const [before, after] = await Promise.all([
      configuredValues(work, options, names, signal),
      configuredValues(work, ['-c', `config_file=${draft}`], names, signal),
    ]);
    const lost = [...before].filter(([name, value]) => value !== after.get(name));
    if (lost.length === 0) return;
    const header = '# In force when slotkeeper took this server over. You may edit or delete this file.';
    const lines = [header, ...lost.map(([name, value]) => settingLine(name, value))];
    await replaceFile(join(configDir, storedFiles.authentication.name), `${lines.join('\n')}\n`, owner);
  } finally {
    await rm(draft, { force: true });
  }
}
