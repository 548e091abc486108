import { findServer } from '../../postgres/files/server-processes.ts';
import { firstProcess } from '../../postgres/promotion/suspension.ts';
import type { Finding } from './checkup.ts';

/** Reports before a failover that the write barrier cannot be raised here. */
export async function barrierFindings(member: string, dataDir: string): Promise<readonly Finding[]> {
  if ((await findServer(dataDir)).postmaster?.pid !== firstProcess.pid) return [];
  return [
    {
      member,
      subject: 'write barrier',
      state: 'warning',
      found: `${firstProcess.what}, so clients could commit before the WAL skip of a promotion`,
      fix: firstProcess.fix,
    },
  ];
}
