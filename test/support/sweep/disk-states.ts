// States of the standby's disk: a tmpfs of its own, which shrinks until little is free.

import { mkdir, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { makeOwned } from '../../sandbox/base-backup.ts';
import { run } from '../../sandbox/run.ts';
import { eventually } from '../eventually.ts';
import { isStrict } from '../extent.ts';
import type { State } from './state.ts';

const megabyte = 2 ** 20;

/** The folders that get a file system, relative to the data directory. */
const volumes = { data: '.', wal: 'pg_wal' };

/** Mount options that leave so much, given what is in use. */
const limits: Readonly<Record<string, (usedBytes: number, usedInodes: number) => string>> = {
  ...Object.fromEntries(
    [0, 8, 24, 64, 1024].map((free) => [`${free}MB-free`, (bytes: number) => `size=${bytes + free * megabyte}`]),
  ),
  'no-inodes': (_bytes, inodes) => `nr_inodes=${inodes}`,
};

function diskState(volume: keyof typeof volumes, limit: string): State {
  return {
    name: `disk/${volume}/${limit}`,
    mount: async ({ sandbox, standby }) => {
      const folder = join(standby.dataDir, volumes[volume]);
      await makeOwned(standby.dataDir);
      await mkdir(folder, { recursive: true });
      await run('mount', ['-t', 'tmpfs', '-o', 'size=2g,nr_inodes=100k', 'slotkeeper-test', folder]);
      // The sandbox finds a server by its postmaster.pid, which disappears with the mount.
      sandbox.atClose(() => standby.stop('immediate').finally(() => run('umount', ['-l', folder])));
    },
    apply: async ({ standby }) => {
      const folder = join(standby.dataDir, volumes[volume]);
      // The kernel refuses a limit below the usage, which may have grown since it was read.
      const shrink = async (): Promise<string> => {
        const { blocks, bfree, bsize, files, ffree } = await statfs(folder);
        return run('mount', ['-o', `remount,${limits[limit]!((blocks - bfree) * bsize, files - ffree)}`, folder]);
      };
      await eventually(shrink, { what: 'the disk to shrink' });
    },
  };
}

/** Without the right to mount there are none. That is reported, and fails CI and the release check. */
export async function diskStates(): Promise<readonly State[]> {
  const mayMount = process.geteuid?.() === 0 && (await run('unshare', ['--mount', 'true']).catch(() => null)) !== null;
  if (mayMount)
    return (['data', 'wal'] as const).flatMap((volume) => Object.keys(limits).map((limit) => diskState(volume, limit)));
  if (isStrict) throw new Error('the disk states need root with the right to mount a file system');
  console.warn('NOT TESTED: the disk states (no right to mount a file system)');
  return [];
}
