import type { AccessOptions } from '../../config/cluster-access.ts';
import { accessFor, noKeysText, withCluster, type ClusterReading } from '../cluster.ts';
import { ConfigurationError, UsageError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';

export interface NamedMembers extends AccessOptions {
  /** Members; before them may stand the cluster, as in patronictl. None = all of them. */
  readonly members: readonly string[];
}

/**
 * Like `withCluster`, with the names of the chosen members. Throws UsageError if the first word could be a member as
 * well as a cluster, or is neither.
 */
export async function withNamedMembers<T>(
  options: NamedMembers,
  terminal: Terminal,
  use: (reading: ClusterReading, names: readonly string[]) => Promise<T>,
): Promise<T> {
  const [first, ...others] = options.members;
  // `--scope` names the cluster, so every word is a member.
  if (first === undefined || options.scope !== null || (await isMember(first, options, terminal)))
    return withCluster(options, terminal, (reading) => use(reading, options.members));
  return withCluster({ ...options, scope: first }, terminal, (reading) => {
    if (reading.isNew) throw new UsageError(`${JSON.stringify(first)} is not a member, and ${noKeysText(reading)}`);
    return use(reading, others);
  });
}

/** Whether the word names a member of the cluster that the file or the environment names. */
async function isMember(word: string, options: AccessOptions, terminal: Terminal): Promise<boolean> {
  const usual = await accessFor(options, terminal).catch((error: unknown) => {
    // Without the word no cluster is named. Any other mistake is reported when the cluster is read below.
    if (error instanceof ConfigurationError) return null;
    throw error;
  });
  if (usual === null || !(await withCluster(options, terminal, ({ keys }) => keys.members.has(word)))) return false;
  const named = { ...options, scope: word };
  if (word === usual.scope || !(await withCluster(named, terminal, ({ isNew }) => isNew))) {
    const name = JSON.stringify(word);
    throw new UsageError(`${name} is both a cluster and a member of ${usual.scope}; specify the cluster with --scope`);
  }
  return true;
}
