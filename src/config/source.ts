import { createReadStream } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describeError, hasCode } from '../base/errors.ts';
import { excesses, maxConfigBytes } from '../domain/config-limits.ts';
import type { Problem } from '../domain/problem.ts';

/** One YAML text of a configuration. */
export interface Source {
  /** For messages; null = it is the file that the user named. */
  readonly name: string | null;
  readonly text: string;
}

export interface UnreadSource {
  readonly problems: readonly Problem[];
  readonly isMissing: boolean;
}

/** Reads a file, or the `*.yml` and `*.yaml` files of a directory in the order of their names. */
export async function readSources(path: string): Promise<readonly Source[] | UnreadSource> {
  let exists = false;
  try {
    const isDirectory = (await stat(path)).isDirectory();
    exists = true;
    const sources: Source[] = [];
    let bytes = 0;
    for (const name of isDirectory ? await yamlFilesIn(path) : [null]) {
      const text = await readBounded(name === null ? path : join(path, name));
      bytes += Buffer.byteLength(text);
      if (bytes > maxConfigBytes) return unread(`the configuration ${excesses.size}`);
      sources.push({ name, text });
    }
    return sources;
  } catch (error) {
    return unread(`could not read the file: ${describeError(error)}`, !exists && hasCode(error, 'ENOENT'));
  }
}

/** The text of a file or pipe. One that exceeds the size limit is cut off, but still exceeds it. */
export async function readBounded(path: string): Promise<string> {
  const chunks: Buffer[] = [];
  // UTF-16, which Windows tools write, takes at most twice the bytes of UTF-8.
  for await (const chunk of createReadStream(path, { end: 2 * maxConfigBytes + 3 })) chunks.push(chunk as Buffer);
  const bytes = Buffer.concat(chunks);
  const mark = bytes.toString('hex', 0, 2);
  return new TextDecoder(mark === 'fffe' ? 'utf-16le' : mark === 'feff' ? 'utf-16be' : 'utf-8').decode(bytes);
}

async function yamlFilesIn(directory: string): Promise<readonly string[]> {
  const files: string[] = [];
  for (const name of (await readdir(directory)).filter((it) => /\.ya?ml$/.test(it)).sort()) {
    // An editor's lock file is a hidden link to nothing. Any other broken link is a missing part of the configuration.
    const found = await stat(join(directory, name)).catch((error: unknown) => {
      if (name.startsWith('.') && hasCode(error, 'ENOENT')) return null;
      throw error;
    });
    if (found?.isFile() === true) files.push(name);
  }
  return files;
}

function unread(what: string, isMissing = false): UnreadSource {
  const fix = isMissing ? 'run slotkeeper init to create one' : null;
  return { problems: [{ code: 'config_file', severity: 'error', what, fix }], isMissing };
}
