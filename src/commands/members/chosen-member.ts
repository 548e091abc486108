import type { ClusterKeys } from '../../domain/cluster.ts';
import type { Address } from '../../postgres/settings.ts';
import { UsageError } from '../failure.ts';
import { chooseMembers, type ChosenMember, type RoleWord } from './members.ts';
import { parseUrl } from '../../domain/url.ts';

/** The chosen server: that of a member, or of the first running member with a role; both null = the leader's. */
export interface WhichServer {
  readonly role: RoleWord | null;
  readonly member: string | null;
}

/** The address of that server. Throws UsageError if both are given or no member matches, and Error if the member's key has no address. */
export function serverOf(
  keys: ClusterKeys,
  { role, member }: WhichServer,
): ChosenMember & { readonly address: Address } {
  if (role !== null && member !== null) throw new UsageError('specify --role or --member, not both');
  const chosen = chooseMembers(keys, member === null ? [] : [member], member === null ? (role ?? 'leader') : 'any');
  const best = chosen.find((one) => one.member.state === 'running') ?? chosen[0];
  const address = best?.member.connUrl == null ? undefined : parseUrl(best.member.connUrl);
  if (best === undefined || address === undefined)
    throw new Error(`the key of ${best?.name ?? 'the member'} contains no server address`);
  return { ...best, address };
}
