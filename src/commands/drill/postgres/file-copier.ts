import { constants } from 'node:fs';
import { chown, type FileHandle, mkdir, open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { hasCode } from '../../../base/errors.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import type { ServerUser } from '../../../postgres/files/server-user.ts';
import { DrillLimit, giveToServer } from './limit.ts';

/**
 * Builds a data directory from the files of another. Paths are relative to both. It creates no link of any kind, so nothing
 * in the copy leads back to the original. Nothing is synced, because the copy is thrown away.
 */
export interface FileCopier {
  readonly source: string;
  readonly target: string;
  folder(path: string): Promise<void>;
  /** Null = the original has no such file. */
  read(path: string): Promise<Buffer | null>;
  write(path: string, contents: Buffer | string): Promise<void>;
  /** Copies at most `bytes`, and then pads the file to `size`. False = the original has no such file. */
  copy(path: string, part?: { readonly bytes: number; readonly size: number }): Promise<boolean>;
  /** A file of zeros that takes no space. */
  hollow(path: string, size: number): Promise<void>;
  /** Gives the copy to the server's user. Until then that user cannot redirect what root writes. */
  handOver(): Promise<void>;
}

const chunkBytes = 1024 * 1024;

export async function fileCopier(
  source: string,
  target: string,
  user: ServerUser,
  signal: AbortSignal,
): Promise<FileCopier> {
  await mkdir(target, { mode: 0o700 });
  const isServersUser = (await stat(source)).uid === process.geteuid?.();
  const chunk = Buffer.allocUnsafe(chunkBytes);
  const own = async (path: string): Promise<void> => (user === null ? undefined : chown(path, user.uid, user.gid));
  const create = async (path: string, fill: (file: FileHandle) => Promise<void>): Promise<void> => {
    signal.throwIfAborted();
    const file = await open(join(target, path), 'w', 0o600);
    await fill(file).finally(() => file.close());
    await own(join(target, path));
  };
  const reading = async <T>(path: string, use: (file: FileHandle) => Promise<T>): Promise<T | null> => {
    const original = join(source, path);
    const file = await open(original, constants.O_RDONLY | constants.O_NONBLOCK).catch((error: unknown) => {
      if (!isServersUser || !hasCode(error, 'EACCES')) return nullWhenMissing(error);
      throw new DrillLimit(`the server's user cannot read ${original}`, giveToServer(original));
    });
    if (file === null) return null;
    try {
      // Otherwise a link would make root copy its own files for the server's user.
      if (user !== null && (await file.stat()).uid !== user.uid)
        throw new DrillLimit(`${original} does not belong to the server's user`, giveToServer(original));
      return await use(file);
    } finally {
      await file.close();
    }
  };
  const transfer = async (from: FileHandle, to: FileHandle, bytes: number): Promise<void> => {
    for (let left = bytes; left > 0;) {
      signal.throwIfAborted();
      const { bytesRead } = await from.read(chunk, 0, Math.min(left, chunkBytes));
      if (bytesRead === 0) return;
      await to.appendFile(chunk.subarray(0, bytesRead));
      left -= bytesRead;
    }
  };
  return {
    source,
    target,
    folder: async (path) => {
      await mkdir(join(target, path), { mode: 0o700, recursive: true });
      await own(join(target, path));
    },
    read: (path) => reading(path, (file) => file.readFile()),
    write: (path, contents) => create(path, (file) => file.writeFile(contents)),
    copy: async (path, part) =>
      (await reading(path, (from) =>
        create(path, async (to) => {
          await transfer(from, to, part?.bytes ?? Infinity);
          if (part !== undefined) await to.truncate(part.size);
        }),
      )) !== null,
    hollow: (path, size) =>
      create(path, async (file) => {
        await file.truncate(size);
        if (size >= chunkBytes && (await file.stat()).blocks * 512 >= size)
          throw new DrillLimit(
            "the drill's folder is on a file system without sparse files",
            'choose another file system with --work-dir',
          );
      }),
    handOver: () => own(target),
  };
}
