import { isTaggedOut } from '../../../cluster/candidates.ts';
import { addressOf } from '../../../cluster/members.ts';
import type { AgentConfig } from '../../../config/agent.ts';
import type { Advice } from '../../../domain/hints/hint.ts';
import type { ServerLook } from '../../../domain/server.ts';
import type { UrlAddress } from '../../../domain/url.ts';
import { connect, type ConnectOptions } from '../../../postgres/connection/client.ts';
import { localAddress } from '../../../postgres/connection/local-address.ts';
import { serverError } from '../../../postgres/connection/trouble.ts';
import type { ServerError } from '../../../postgres/port.ts';
import type { Address } from '../../../postgres/settings.ts';
import { type FailoverFacts, failoverFacts } from '../../../postgres/sql/failover-facts.ts';
import { ownUpstream, physicalSlots } from '../../../turn/select.ts';
import type { View } from '../../../turn/view.ts';
import type { Finding } from '../checkup.ts';

export const timeouts: ConnectOptions = { connectTimeoutMs: 3_000, statementTimeoutMs: 3_000 };

/** A member whose server runs. */
export interface RunningMember {
  readonly name: string;
  readonly address: UrlAddress;
  readonly isPrimary: boolean;
  /** A standby that may be promoted. */
  readonly isCandidate: boolean;
  readonly upstream: string | null;
  /** The slot through which a standby streams; null = none. */
  readonly slot: string | null;
  readonly physicalSlots: ReadonlySet<string>;
}

export interface ExaminedMember extends RunningMember {
  /** Null = its server could not be queried from this host, and `failure` says why. */
  readonly facts: FailoverFacts | null;
  readonly failure: ServerError | null;
}

/** These findings are never errors, because the cluster works until it has to fail over. */
export function warning(member: string | null, found: string, fix: Advice | null): Finding {
  return { member, subject: 'manual failover', state: 'warning', found, fix };
}

/** Only `slotkeeper rejoin` needs this. Slots are protected without it, so it is no warning. */
export function forRejoin(finding: Finding): Finding {
  return { ...finding, needed_for: 'rejoin', state: 'ok' };
}

/** This member first. */
export function runningMembers(view: View, look: ServerLook, address: UrlAddress): readonly RunningMember[] {
  const { name, tags } = view.self;
  const isPrimary = look.role === 'primary';
  const here: RunningMember = {
    name,
    address,
    isPrimary,
    isCandidate: !isPrimary && !isTaggedOut(tags),
    upstream: ownUpstream(view),
    slot: isPrimary || look.settings.primarySlotName === '' ? null : look.settings.primarySlotName,
    physicalSlots: new Set(physicalSlots(look).map((slot) => slot.name)),
  };
  const others = [...(view.consul.keys?.members ?? [])].flatMap(([other, key]): readonly RunningMember[] => {
    const { value, session } = key;
    const at = addressOf(key);
    if (other === name || session === null || at === null || value?.state !== 'running' || value.extras === null)
      return [];
    const isStandby = value.role === 'replica';
    return [
      {
        name: other,
        address: at,
        isPrimary: value.role === 'primary',
        isCandidate: isStandby && !isTaggedOut(value.tags),
        upstream: value.extras.upstream,
        slot: isStandby ? value.extras.primarySlotName : null,
        physicalSlots: new Set(value.extras.physical.keys()),
      },
    ];
  });
  return [here, ...others.sort((a, b) => (a.name < b.name ? -1 : 1))];
}

/** Queries a member's server with the agent's login. Never rejects. */
export async function examineMember(
  member: RunningMember,
  { name, postgresql }: AgentConfig,
  signal: AbortSignal,
): Promise<ExaminedMember> {
  const address: Address =
    member.name === name ? localAddress(postgresql) : { ...member.address, database: postgresql.address.database };
  try {
    const connection = await connect(address, postgresql.credentials, timeouts, signal);
    try {
      return { ...member, facts: await connection.run(failoverFacts(), signal), failure: null };
    } finally {
      await connection.close();
    }
  } catch (error) {
    return { ...member, facts: null, failure: serverError(`query ${member.name}`, error) };
  }
}
