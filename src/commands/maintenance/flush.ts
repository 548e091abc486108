import { hasRequest } from '../../cluster/handover.ts';
import type { ClusterReading } from '../cluster.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import { askEach, chooseMembers, meant, type ChosenMember, type RoleWord } from '../members/members.ts';
import { withNamedMembers, type NamedMembers } from '../members/named-members.ts';
import type { Terminal } from '../terminal/terminal.ts';

export interface FlushOptions extends NamedMembers {
  readonly role: RoleWord;
  readonly force: boolean;
}

const replyMs = 10_000;

/** `slotkeeper flush … restart|switchover`: cancels what is scheduled. The last of `members` is the word `restart` or `switchover`. */
export function flush(options: FlushOptions, terminal: Terminal): Promise<ExitCode> {
  const what = options.members.at(-1);
  if (what !== 'restart' && what !== 'switchover')
    throw new UsageError(`flush takes restart or switchover as its last word, not "${what ?? ''}"`);
  const named = { ...options, members: options.members.slice(0, -1) };
  return withNamedMembers(named, terminal, async (reading, names) => {
    if (what === 'restart') return flushRestarts(reading, names, options, terminal);
    if (names.length > 0) throw new UsageError(`a switchover applies to the whole cluster, not to ${names.join(', ')}`);
    return flushSwitchover(reading, terminal);
  });
}

async function flushRestarts(
  reading: ClusterReading,
  names: readonly string[],
  { role, force }: FlushOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const members = chooseMembers(reading.keys, names, role);
  const scheduled = members.filter(({ member }) => member.scheduledRestart !== null);
  for (const { name } of members.filter((member) => !scheduled.includes(member)))
    terminal.out(`No scheduled restart for member ${name}`);
  const action = 'cancel the scheduled restart of';
  if (scheduled.length === 0) return exitCodes.ok;
  if (!(await meant(reading, scheduled, { action, force }, terminal))) return exitCodes.failure;
  return takeRestartsBack(reading, scheduled, terminal);
}

/** Asks each of these members to forget the restart that is scheduled there. */
export function takeRestartsBack(
  reading: ClusterReading,
  members: readonly ChosenMember[],
  terminal: Terminal,
): Promise<ExitCode> {
  const action = 'flush scheduled restart';
  const request = { method: 'DELETE', path: '/restart', timeoutMs: replyMs } as const;
  const success = ({ status }: { readonly status: number }, name: string): string | null =>
    status < 400 ? `Success: ${action} for member ${name}` : null;
  return askEach(reading, members, { action, request: () => request, success }, terminal);
}

async function flushSwitchover({ keys, names, consul }: ClusterReading, terminal: Terminal): Promise<ExitCode> {
  const { failover } = keys;
  if (failover === null || !hasRequest(keys)) {
    terminal.out('No pending scheduled switchover');
    return exitCodes.ok;
  }
  const taken = { verb: 'delete-cas', key: names.failover, index: failover.modifyIndex } as const;
  const written = await consul.transact([taken], terminal.stop);
  if (written.kind === 'refused')
    throw new Error(
      `the switchover was not canceled, because the request changed concurrently (${written.why}); check it and try again`,
    );
  terminal.out(`Success: ${failover.value?.scheduledAt == null ? 'pending' : 'scheduled'} switchover deleted`);
  return exitCodes.ok;
}
