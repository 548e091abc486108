import { leaderName } from '../../domain/cluster.ts';
import type { Bid, MemberAddress } from '../../domain/lead.ts';
import { acceptanceOf } from '../../turn/failsafe-acceptance.ts';
import { timesOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { boundInRace } from './failsafe.ts';

/** A leader without Consul calls every second. The agreement itself outlasts a dead leader by much more. */
const silentMs = 5_000;

/** The last leader's address, which disappears from Consul with its session. */
export function leaderAddressOf({ consul: { keys }, memory }: View): MemberAddress | null {
  const name = keys === null ? null : leaderName(keys);
  const connUrl = keys?.members.get(name ?? '')?.value?.connUrl ?? null;
  return name === null || connUrl === null ? (memory.lead.leaderAddress ?? null) : { name, connUrl };
}

/**
 * The leader that continues in failsafe mode, as a part of this member's bid. Clients are routed to the address, so it is the
 * one from Consul and never the one in the call, which may be unauthenticated.
 */
export function failsafeReport(view: View): Pick<Bid, 'failsafeLeader'> {
  const acceptance = acceptanceOf(view);
  if (acceptance === null || boundInRace(view) === null) return {};
  const { leader: name, bindsMs } = acceptance.call;
  const calledAtMs = acceptance.untilMs - (bindsMs ?? timesOf(view).ttl * 1_000);
  if (view.nowMs - calledAtMs > silentMs) return {};
  const known = view.memory.lead.leaderAddress;
  return { failsafeLeader: known?.name === name ? known : { name, connUrl: null } };
}
