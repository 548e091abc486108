import { unzipSync, type Unzipped } from 'fflate';

/** Extracts one file from a zip archive. */
export function readZipEntry(archive: Buffer, name: string): Buffer {
  let files: Unzipped;
  try {
    files = unzipSync(archive, { filter: (file) => file.name === name });
  } catch (cause) {
    throw new Error('not a zip archive, or a damaged one', { cause });
  }
  const content = files[name];
  if (content === undefined) throw new Error(`no ${name} in the zip archive`);
  return Buffer.from(content);
}
