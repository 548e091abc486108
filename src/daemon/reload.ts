import { equal } from '../base/equal.ts';
import { describeError } from '../base/errors.ts';
import type { AgentConfig, LoadedConfig } from '../config/agent.ts';
import { adopt } from '../config/reload.ts';
import { roleNames, roleOf, settingsPrefix } from '../config/roles.ts';
import { CredentialError } from '../credentials/files.ts';
import { loadOnce } from '../credentials/rotating.ts';
import type { Problem } from '../domain/problem.ts';
import { hints } from '../domain/runbook/problems.ts';
import { roleTls } from '../postgres/connection/tls-files.ts';
import { loadTls } from '../report/http/tls.ts';

/** The file that an agent was started with. */
export interface AgentFile {
  readonly path: string;
  /** Reads the file, with overrides from the environment and the command line. */
  readonly read: () => Promise<LoadedConfig>;
}

/** The result of a reload of the agent's file. */
export interface Reading {
  /** Null = the file is invalid, and nothing changes. */
  readonly adopted: { readonly config: AgentConfig } | null;
  /** These are reported until the next reload. */
  readonly problems: readonly Problem[];
}

/**
 * Reloads the agent's file while it runs with `running`. A file that names unusable certificates for the REST interface or
 * for a role is refused. Never rejects.
 */
export async function readAgain(running: AgentConfig, file: AgentFile): Promise<Reading> {
  try {
    const loaded = await file.read();
    if ('problems' in loaded)
      return refused(
        file,
        loaded.problems.map(({ what }) => what),
      );
    const { config, kept } = adopt(running, loaded.config);
    const { tls } = config.restapi;
    if (tls !== null) await loadTls(tls);
    await checkChangedRoles(running, config);
    return { adopted: { config }, problems: kept.length === 0 ? [] : [keptProblem(file, kept)] };
  } catch (error) {
    return refused(file, [describeError(error)]);
  }
}

/** These paths go into `primary_conninfo`, where a wrong one would end replication. Throws CredentialError. */
async function checkChangedRoles(running: AgentConfig, read: AgentConfig): Promise<void> {
  for (const name of roleNames) {
    const { ssl } = roleOf(read, name);
    if (equal(ssl, roleOf(running, name).ssl)) continue;
    const { missing } = await loadOnce(roleTls(settingsPrefix(read, name), ssl));
    if (missing.length > 0) throw new CredentialError(missing.join('; '));
  }
}

function refused({ path }: AgentFile, mistakes: readonly string[]): Reading {
  const what = `${path} is invalid; the previous settings stay in effect: ${mistakes.join('; ')}`;
  const fix = hints.agent_file;
  return { adopted: null, problems: [{ code: 'agent_file', severity: 'error', what, fix }] };
}

function keptProblem({ path }: AgentFile, kept: readonly string[]): Problem {
  const what = `${path} has changes that take effect only after a restart of the agent: ${kept.join(', ')}`;
  return { code: 'agent_file_kept', severity: 'warning', what, fix: hints.agent_file_kept };
}
