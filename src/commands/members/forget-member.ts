import { missingMembersIn } from '../../cluster/roster.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { encodeRoster } from '../../consul/codec/records.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { Roster } from '../../domain/records.ts';
import { NewerFormatError } from '../../domain/stored-format.ts';
import { withCluster } from '../cluster.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';

const mostAttempts = 5;

/** `slotkeeper forget-member`: stops reporting a member as missing. It is expected again once its agent returns. */
export async function forgetMember(
  options: AccessOptions & { readonly member: string },
  terminal: Terminal,
): Promise<ExitCode> {
  // The leader writes the same key just after a member has left.
  for (let attempt = 1; ; attempt += 1) {
    const written = await withCluster(options, terminal, ({ keys, names, consul }) => {
      const value = encodeRoster(rosterWithout(keys, options.member));
      const index = keys.roster?.modifyIndex ?? 0;
      return consul.transact([{ verb: 'cas', key: names.roster, value, index }], terminal.stop);
    });
    if (written.kind === 'done') break;
    if (attempt === mostAttempts)
      throw new Error(`the list of members was changed at the same time (${written.why}); try again`);
  }
  terminal.out(`Success: ${options.member} is no longer expected in the cluster`);
  terminal.err(
    "Hint: if its host is gone, run `consul force-leave` with that host's Consul node, or its checks keep their last status",
  );
  return exitCodes.ok;
}

/** Throws unless the member is missing. */
export function rosterWithout(keys: ClusterKeys, member: string): Roster {
  if (keys.roster?.newer !== undefined) throw new NewerFormatError(keys.roster.newer);
  if (keys.members.has(member))
    throw new Error(`member ${member} is still in Consul; stop its agent first, or wait until its session expires`);
  const missing = missingMembersIn(keys).map(({ name }) => name);
  if (!missing.includes(member))
    throw new UsageError(`${JSON.stringify(member)} is not a missing member; missing: ${missing.join(', ') || 'none'}`);
  return new Map([...(keys.roster?.value ?? [])].filter(([name]) => name !== member));
}
