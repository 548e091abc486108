import { onceForEach } from '../base/once.ts';
import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import type { Reason } from '../domain/reason.ts';
import { whyNot } from './candidates.ts';
import { configIn } from './config.ts';
import { requestIn } from './handover.ts';
import { currentStatus, promotesItself } from './members.ts';
import { patroniRefuses } from './patroni-election.ts';
import { hidesStream, replicationStateIn } from './silent-standbys.ts';
import { type SlotOutlook, slotsOn } from './slot-outlook.ts';
import { lackingOn, receivedBy } from './standby-position.ts';
import { mayLackCommits } from './sync.ts';

export interface StandbyOutlook {
  readonly member: string;
  /** Why it could not take over; null = it could. */
  readonly unfit: Reason | null;
  /** What would happen to each slot if this member were promoted; empty while its server is down, because nothing is known then. */
  readonly slots: readonly SlotOutlook[];
}

/** Every member but the leader, sorted by name. */
export const standbysIn = onceForEach((keys: ClusterKeys): readonly StandbyOutlook[] =>
  [...keys.members.keys()]
    .filter((name) => name !== leaderName(keys))
    .sort()
    .map((member) => ({ member, unfit: unfitIn(keys, member), slots: slotsOn(keys, member) })),
);

/**
 * Why this member would not be elected. A frozen agent cannot withdraw its candidacy, so the key `sync` overrules that. An
 * operator's request overrules the key.
 */
function unfitIn(keys: ClusterKeys, name: string): Reason | null {
  const known = whyNot(keys, name, { kind: 'election' });
  if (known !== null) return known;
  if (!promotesItself(keys)) return unfitForOthers(keys, name);
  if (requestIn(keys)?.candidate === name) return null;
  const lacks = mayLackCommits(keys, configIn(keys), name);
  return lacks?.code === 'not_synchronous' ? lacks : null;
}

/** Where others promote, members publish no candidacy. Once the primary is gone, the promotion hint has Patroni's objections. */
function unfitForOthers(keys: ClusterKeys, name: string): Reason | null {
  const member = keys.members.get(name)?.value ?? null;
  if (member?.extras?.problems.includes('diverged') === true) return { code: 'stray_wal_of_last' };
  if (member?.extras?.problems.includes('system_identifier') === true)
    return { code: 'problem', problem: 'system_identifier', what: 'it belongs to another cluster' };
  if (member?.extras?.problems.includes('not_promotable') === true)
    return { code: 'problem', problem: 'not_promotable', what: 'its promotion would fail or discard commits' };
  const status = currentStatus(keys);
  if (member === null || status === null) return null;
  const received = receivedBy(keys, name, member);
  // A little of what a streaming standby lacks is in transit.
  const isCutOff = received > 0n && replicationStateIn(keys, name) !== 'streaming' && !hidesStream(member);
  const lasting = keys.members.get(leaderName(keys) ?? '')?.value?.extras?.laggingStandbys?.get(name) ?? null;
  return patroniRefuses(keys, name, lackingOn(keys, name) ?? (isCutOff ? status.optime - received : lasting));
}
