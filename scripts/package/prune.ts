import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';

const forDevelopers = /(?<!^program\.bundle)\.(?:d\.[cm]?ts|map|md)$|^\.(?:npmrc|built-from)$|^package-lock\.json$/;

/** Removes types, source maps and documents, which are half of the libraries' size. Licences and the map of our bundle stay. */
export async function removeWhatOnlyDevelopersRead(folder: string): Promise<void> {
  for (const entry of await readdir(folder, { withFileTypes: true, recursive: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile() && forDevelopers.test(entry.name) && !(await holdsLicence(entry.name, path))) await rm(path);
  }
}

async function holdsLicence(name: string, path: string): Promise<boolean> {
  if (/licen[cs]e|copying|notice/i.test(name)) return true;
  // Some libraries have their licence only in the README.
  return /^readme/i.test(name) && /copyright/i.test(await readFile(path, 'utf8'));
}
