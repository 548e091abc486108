import { delimiter } from 'node:path';
import { inProse } from '../../../base/command.ts';
import { listed } from '../../../base/listed.ts';
import type { AgentConfig } from '../../../config/agent.ts';
import { isInstalled } from '../../../postgres/control/installed.ts';
import { findServer } from '../../../postgres/files/server-processes.ts';
import type { Account } from '../../../postgres/files/server-user.ts';
import type { Finding } from '../checkup.ts';
import { forRejoin, warning } from './members.ts';

/** What `slotkeeper promote` and a rejoin need on this host. The agent itself reports missing privileges in the database. */
export async function hostFindings(config: AgentConfig): Promise<readonly Finding[]> {
  const { name } = config;
  const { binDir } = config.postgresql;
  const path = (process.env['PATH'] ?? '').split(delimiter);
  const tools = ['pg_rewind', 'pg_basebackup'].filter(
    (tool) => !isInstalled(tool, binDir === null ? path : [binDir, ...path]),
  );
  const findings: Finding[] = [];
  if (tools.length > 0) {
    const found = `a rejoin needs ${listed(tools)}, which ${binDir === null ? 'the PATH does' : `${binDir} and the PATH do`} not have`;
    findings.push(
      forRejoin(
        warning(name, found, "install them, or correct postgresql.bin_dir in the agent's file and restart the agent"),
      ),
    );
  }
  return [...findings, ...(await barrierNeeds(config))];
}

/** What the write barrier of a promotion needs on this host, in every mode. */
export async function barrierNeeds({ name, postgresql: { dataDir } }: AgentConfig): Promise<readonly Finding[]> {
  const path = (process.env['PATH'] ?? '').split(delimiter);
  const findings: Finding[] = [];
  const guards = ['sh', 'timeout'].filter((program) => !isInstalled(program, ['/usr/bin', '/bin', ...path]));
  if (guards.length > 0)
    findings.push(
      warning(name, `the write barrier of a promotion needs ${listed(guards)}`, 'install a shell and coreutils'),
    );
  if ((await findServer(dataDir).catch(() => null))?.postmaster == null) {
    const found = `the write barrier of a promotion must signal the server's processes, and none was found for ${dataDir}`;
    findings.push(warning(name, found, 'run slotkeeper on the same host as the server, and in the same PID namespace'));
  }
  return findings;
}

/** Only root and the server's user can promote the server and read its password file. Null = this process is one of them. */
export function accountFinding({ name, postgresql }: AgentConfig, owner: Account | null): Finding | null {
  if (owner !== null && [0, owner.uid].includes(process.geteuid?.() ?? 0)) return null;
  const found = `slotkeeper promote and the replication logins were not checked: this user has no access to ${postgresql.dataDir}`;
  return warning(name, found, `run this command as root or as ${inProse(owner?.name ?? "the server's user")}`);
}
