import { lstat, readFile, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { restoredAfterCopy, storedFiles } from '../../../domain/stored-files.ts';
import { stamped } from '../../../domain/stored-format.ts';
import { unpinAllSettings } from '../../../postgres/conf/pinned-settings.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { serverShell } from '../../../postgres/control/server-shell.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import { isTablespace, leadsToData, linksIn } from '../../../postgres/files/links.ts';
import { majorOnDisk } from '../../../postgres/files/recovery-signal.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';
import { refuseNewerFile, removeStored, replaceStored } from '../../../postgres/files/stored-file.ts';
import { controlData } from './inspect.ts';
import { authenticationFilesIn, readKept, removeForeignFiles, restoreFiles, textIn } from './kept-files.ts';
import { moveContents } from './staging.ts';

const name = z.string().refine((path) => path.split('/').every((part) => !['', '.', '..'].includes(part)));
const schema = z.object({
  major: z.number().nullable(),
  /** The system identifiers of the replaced data and of its copy; absent or empty = not known. */
  identifiers: z.array(z.string()).readonly().optional(),
  mode: z.number(),
  gid: z.number(),
  links: z.array(z.object({ name, text: z.string(), target: z.string() })).readonly(),
  files: z.array(z.object({ name, mode: z.number().min(0).max(0o777), base64: z.string() })).readonly(),
});

/** What the operator has arranged in a data directory. It is stored outside while the data is being replaced. */
export type KeptLayout = Readonly<z.infer<typeof schema>>;

export async function layoutOnDisk(work: ManagedContext): Promise<KeptLayout> {
  const { directory } = work.place;
  const { mode, gid } = await stat(directory.root);
  const links = await linksIn(directory.root);
  const own = await Promise.all(restoredAfterCopy('data').map((file) => readKept(work, file)));
  const files = [...(await authenticationFilesIn(work)), ...own.filter((file) => file !== null)];
  return { major: await majorOnDisk(directory), mode: mode & 0o7777, gid, links, files };
}

export async function keepLayout(work: ManagedContext): Promise<KeptLayout> {
  // The notes that list the pins are not kept, so they would stay forever.
  await unpinAllSettings(work.place.directory);
  const layout = { ...(await layoutOnDisk(work)), identifiers: await identifiersOnDisk(work) };
  await writeLayout(work, layout);
  return layout;
}

/** Empty = the control file is missing or damaged. pg_controldata verifies its checksum. */
export function identifiersOnDisk(work: ManagedContext): Promise<readonly string[]> {
  return controlData(work, new AbortController().signal).then(
    ({ systemIdentifier }) => [systemIdentifier],
    () => [],
  );
}

export async function writeLayout(work: ManagedContext, layout: KeptLayout): Promise<void> {
  await replaceStored(
    'layout',
    work.place.keptLayout,
    JSON.stringify(stamped('layout', layout)),
    privateOwnership(work.user),
  );
}

/** Null = no replacement is under way. */
export async function keptLayout({ place }: ManagedContext): Promise<KeptLayout | null> {
  await refuseNewerFile('layout', place.keptLayout);
  const text = await readFile(place.keptLayout, 'utf8').catch(nullWhenMissing);
  try {
    return text === null ? null : schema.parse(JSON.parse(text));
  } catch {
    // The parser's message could quote a private key.
    throw new Error(`${place.keptLayout} is damaged; delete it to copy the data without the former layout`);
  }
}

/** This member's saved cluster configuration while its data is being replaced; null = none is kept. */
export async function keptConfig(work: ManagedContext): Promise<string | null> {
  // The copy that needs a damaged layout reports it. It must not keep intact data from starting.
  const layout = await keptLayout(work).catch(() => null);
  const file = layout?.files.find((one) => one.name === storedFiles.savedConfig.name);
  return file === undefined ? null : textIn(file);
}

export async function forgetLayout({ place }: ManagedContext): Promise<void> {
  await removeStored('layout', place.keptLayout);
}

/** pg_rewind would delete these links, or write the source's files through them. */
export async function detachLinks(work: ManagedContext, { links }: KeptLayout): Promise<void> {
  const paths = links.filter((link) => !leadsToData(link)).map((link) => join(work.place.directory.root, link.name));
  if (paths.length > 0) await serverShell(work, 'rm -f -- "$@"', paths);
}

/** Applies the layout to new data. WAL and tablespaces stay where a replica method has linked them. */
export async function restoreLayout(work: ManagedContext, layout: KeptLayout): Promise<void> {
  const { root } = work.place.directory;
  for (const link of layout.links.filter((one) => !isTablespace(one))) {
    const path = join(root, link.name);
    if (leadsToData(link)) {
      await serverShell(work, 'umask 077; mkdir -p -- "$1"', [link.target]);
      const found = await lstat(path).catch(nullWhenMissing);
      if (found?.isDirectory() === true) await moveContents(work, path, link.target);
      else if (found !== null && (await realpath(path)) !== (await realpath(link.target))) continue;
    } else if (link.target.startsWith(`${await realpath(root)}/`)) {
      // Its target was replaced with the data, and the source may have none of that name.
      if ((await stat(link.target).catch(nullWhenMissing)) === null) continue;
    }
    await serverShell(work, 'rm -rf -- "$2"; ln -s -- "$1" "$2"', [link.text, path]);
  }
  // The server's user may not be a member of the group, and PostgreSQL does not start with a mode above 0750.
  const mode = ((layout.mode & 0o7750) | 0o700).toString(8);
  await serverShell(work, 'chgrp "$2" "$1/" || true; chmod "$3" "$1/"', [root, String(layout.gid), mode]);
  await restoreFiles(work, layout.files);
  // A layout without files only records the tablespaces of a first copy.
  if (work.isUnmanaged === true && layout.files.length > 0) await removeForeignFiles(work, layout.files);
}
