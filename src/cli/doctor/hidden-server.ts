import type { AgentConfig } from '../../config/agent.ts';
import { findServer, hiddenServerFix, hiddenServerText } from '../../postgres/files/server-processes.ts';
import type { Finding } from './checkup.ts';

/** A server whose processes are not visible can only be observed over SQL. */
export async function hiddenServerFindings({ name, managed, postgresql }: AgentConfig): Promise<readonly Finding[]> {
  const { dataDir } = postgresql;
  if (!(await findServer(dataDir)).isHidden) return [];
  const effect = managed === null ? 'it cannot be restarted for a file copy of slots' : 'it cannot be managed';
  return [
    {
      member: name,
      subject: 'server_not_visible',
      state: managed === null ? 'warning' : 'error',
      found: `${hiddenServerText(dataDir)}, so ${effect}`,
      fix: hiddenServerFix,
    },
  ];
}
