import { shell } from '../../base/command.ts';
import { type ClusterKeys, type Member } from '../../domain/cluster.ts';
import type { ClusterReading } from '../cluster.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import { askMember, MemberError, type MemberReply, type MemberRequest } from '../../peer/member-rest.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { unlessInterrupted } from '../waiting.ts';
import { roleIn } from '../../cluster/members.ts';

/** patronictl's words for the choice of members. */
export const roleWords = ['leader', 'primary', 'standby-leader', 'replica', 'standby', 'any'] as const;
export type RoleWord = (typeof roleWords)[number];

export interface ChosenMember {
  readonly name: string;
  readonly member: Member;
}

/** The members that are named, or all; of those the ones with the role. Throws UsageError for a name that nobody has. */
export function chooseMembers(keys: ClusterKeys, names: readonly string[], role: RoleWord): readonly ChosenMember[] {
  const unknown = names.filter((name) => !keys.members.has(name));
  if (unknown.length > 0) throw new UsageError(`no such member in the cluster: ${unknown.join(', ')}`);
  const wanted = names.length === 0 ? [...keys.members.keys()].sort() : [...new Set(names)];
  const chosen = wanted.flatMap((name): readonly ChosenMember[] => {
    const member = keys.members.get(name)?.value ?? null;
    return member !== null && hasRole(keys, name, member, role) ? [{ name, member }] : [];
  });
  if (chosen.length === 0) throw new UsageError(`no member ${role === 'any' ? 'is available' : `is a ${role}`}`);
  return chosen;
}

function hasRole(keys: ClusterKeys, name: string, member: Member, role: RoleWord): boolean {
  const held = roleIn(keys, null, name, keys.members.get(name));
  const isStandbyLeader = held === 'standby_leader';
  const leads = held === 'leader' || isStandbyLeader;
  switch (role) {
    case 'any':
      return true;
    case 'leader':
      return leads;
    case 'primary':
      return leads && !isStandbyLeader;
    case 'standby-leader':
      return isStandbyLeader;
    case 'replica':
      return !leads;
    case 'standby':
      return member.role !== 'primary';
  }
}

/** Asks a person to confirm the choice of members; false = refused. `action`: as in "restart". */
export async function meant(
  { access }: ClusterReading,
  members: readonly ChosenMember[],
  { action, force }: { readonly action: string; readonly force: boolean },
  terminal: Terminal,
): Promise<boolean> {
  const names = members.map(({ name }) => name).join(', ');
  const question = `Are you sure you want to ${action} ${names} of the cluster ${access.scope}?`;
  return force || (await confirmed(terminal, question));
}

/**
 * Asks each member in turn, and prints its reply in patronictl's words. If one fails, the others are still asked.
 * `success`: the words for a reply, null = it is a failure.
 */
export async function askEach(
  { access }: ClusterReading,
  members: readonly ChosenMember[],
  {
    action,
    request,
    success,
  }: {
    readonly action: string;
    readonly request: (member: ChosenMember) => MemberRequest;
    readonly success: (reply: MemberReply, name: string) => string | null;
  },
  terminal: Terminal,
): Promise<ExitCode> {
  let hasFailed = false;
  for (const [at, member] of members.entries()) {
    const { name } = member;
    const left = members.slice(at + 1).map((other) => other.name);
    const unasked = left.length === 0 ? '' : `; not asked: ${left.join(', ')}`;
    const goesOn = `${name} continues with the request${unasked}; ${shell`slotkeeper list ${access.scope}`.text} shows the result`;
    const words = await unlessInterrupted(told(member), terminal, goesOn).catch((error: unknown) => {
      if (!(error instanceof MemberError)) throw error;
      return `Failed: ${action} for member ${name} (${error.message})`;
    });
    if (words.startsWith('Failed')) hasFailed = true;
    (words.startsWith('Failed') ? terminal.err : terminal.out)(words);
  }
  return hasFailed ? exitCodes.failure : exitCodes.ok;

  async function told(chosen: ChosenMember): Promise<string> {
    const { apiUrl } = chosen.member;
    if (apiUrl === null) throw new MemberError('its key contains no REST address');
    const reply = await askMember(access.rest, apiUrl, { ...request(chosen), member: chosen.name }, terminal.stop);
    return (
      success(reply, chosen.name) ??
      `Failed: ${action} for member ${chosen.name}, status code=${reply.status}, (${reply.text.trim()})`
    );
  }
}
