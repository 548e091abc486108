import { readFile } from 'node:fs/promises';
import { endianness } from 'node:os';
import { join } from 'node:path';
import type { ServerIdentity } from '../../domain/health.ts';
import type { Role } from '../../domain/server.ts';
import { oldestMajor } from '../../domain/version.ts';
import { dataDirectory } from '../files/data-directory.ts';
import { dataIdOf } from '../files/data-id.ts';
import { clusterStateIn } from '../files/control-data.ts';
import { isStandbyOnDisk, majorOnDisk } from '../files/recovery-signal.ts';

/** In `ControlFileData` (`pg_control.h`) of PostgreSQL 11 and later. */
const offsets = { systemIdentifier: 0, timeline: 48 } as const;

/** Reads the control file of a running server; null = its role is not settled, or its version is unsupported. Throws on I/O errors. */
export async function readIdentity(root: string): Promise<Omit<ServerIdentity, 'startedAtWallMs'> | null> {
  const directory = dataDirectory(root);
  const major = await majorOnDisk(directory);
  if (major === null || major < oldestMajor) return null;
  const isSignalled = await isStandbyOnDisk(directory, major);
  const bytes = await readFile(join(root, 'global', 'pg_control'));
  const control = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const isLittle = endianness() === 'LE';
  const state = clusterStateIn(bytes);
  const isStandby = state === 'in archive recovery' && isSignalled;
  const isPrimary = (state === 'in production' || state === 'in crash recovery') && !isSignalled;
  if (!isStandby && !isPrimary) return null;
  const role: Role = isStandby ? 'standby' : 'primary';
  return {
    role,
    ...(await dataIdOf(root)),
    systemIdentifier: String(control.getBigUint64(offsets.systemIdentifier, isLittle)),
    timeline: control.getUint32(offsets.timeline, isLittle),
  };
}
