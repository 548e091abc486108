// `ha: manage`: what a member's bid says about its data, for the ranking.

import type { ClusterKeys, Member } from '../domain/cluster.ts';
import type { ReasonCode } from '../domain/reason.ts';
import { isTaggedOut } from './candidates.ts';
import { isPausedIn } from './config.ts';
import type { KnownServer } from './ranking.ts';

/** Such WAL may reach further, but leading with it would undo a later leader's writes. */
const strayCodes: ReadonlySet<string | null> = new Set<ReasonCode>([
  'superseded_wal',
  'stray_wal_of_last',
  'term_without_timeline',
  'timeline_written_twice',
]);

/** The reasons that an operator's failover overrules. */
const overruledCodes: ReadonlySet<string | null> = new Set<ReasonCode>([
  'lags',
  'starved',
  'old_timeline',
  'own_timeline_unknown',
  'slots_required',
  'data_replaced',
  'data_older',
  'not_synchronous',
  'sync_unreadable',
  'no_leader_record',
  'not_taken_over',
  'led_elsewhere',
  'failsafe_unlisted',
  'has_handed_over',
  'paused',
]);

/** The code of the member's own reason not to lead; null = it has none, or does not say. */
export function unfitCodeIn(keys: ClusterKeys, name: string): string | null {
  const extras = keys.members.get(name)?.value?.extras;
  return (extras?.bid ?? extras?.candidacy)?.unfitCode ?? null;
}

/** An agent starts any data as a standby. Its obstacle is one that not even an operator's failover removes. Null = it has no data. */
export function asManaged(keys: ClusterKeys, server: KnownServer, { extras, tags, state }: Member): KnownServer | null {
  const bid = extras?.bid ?? null;
  const report = bid ?? extras?.candidacy ?? null;
  if (report === null) return { ...server, obstacle: 'it takes no part in elections' };
  const code = report.unfitCode ?? null;
  if (code === 'no_data') return null;
  // Such a server stays stopped until an operator names it.
  const isKeptStopped = state === 'stopped' && !isPausedIn(keys) && extras?.problems.includes('unproven_data') === true;
  const isOverruled = overruledCodes.has(code) || strayCodes.has(code) || isKeptStopped;
  const ownObstacle = isOverruled ? null : report.unfit;
  return {
    ...server,
    ...(state === 'running' ? { state, shownBy: 'agent' } : { state: 'stopped' }),
    role: 'standby',
    end: bid === null || bid.position === 0n ? null : bid,
    isSuperseded: strayCodes.has(code),
    obstacle: isTaggedOut(tags)
      ? 'it is tagged nofailover, until you remove the tag and reload its agent'
      : ownObstacle,
    slotRisk: bid?.unreadySlots ?? 0,
  };
}
