import { promiseUnder } from '../../cluster/sync.ts';
import { parseCommitRule } from '../../domain/commit-rule.ts';
import { hasReached, type Lsn } from '../../domain/lsn.ts';
import type { ServerPlan } from '../../domain/managed.ts';
import type { ServerLook } from '../../domain/server.ts';
import { namesWaitedFor, synchronousStandbys, waitsForever } from '../../domain/synchronous.ts';
import type { LeadMemory } from '../../turn/lead-state.ts';
import type { View } from '../../turn/view.ts';
import { isOwnStream } from './member-streams.ts';
import { provenRule } from './quorum-proof.ts';
import { replacedStandbysAfter } from './replaced-standbys.ts';

/**
 * A standby that has just become synchronous may still lack commits that were acknowledged before. So the position at that moment
 * is kept until the standby has replayed it. It is taken from the second look, because the position in a look is older than its
 * list of standbys. Standbys that the key `sync` lists when the agent starts had everything when they were listed. They keep that
 * status while commits wait for them, even when disconnected.
 */
export function synchronousAfter(
  view: View,
  look: ServerLook,
  memberStreams: LeadMemory['memberStreams'],
): LeadMemory['synchronous'] {
  const {
    consul: { keys },
    self,
    memory,
  } = view;
  if (look.role !== 'primary' || keys === null) return null;
  const before = memory.lead.synchronous;
  const known = new Map(before);
  const proven = before === null ? promiseUnder(keys, self.name) : provenRule(view);
  if (proven !== null && proven.count === proven.names.length) for (const name of proven.names) known.set(name, 0n);
  const confirming = synchronousStandbys(look);
  const replaced = replacedStandbysAfter(view, look, memberStreams);
  const after = new Map<string, Lsn | null>();
  for (const name of waitsForever(look.settings.synchronousStandbyNames) ? known.keys() : namesWaitedFor(look)) {
    if (replaced.includes(name)) continue;
    const row = look.replication.find(({ applicationName }) => applicationName === name);
    // Another server streams under this member's name and confirms in its place. What the member itself lacks is not known.
    if (row !== undefined && !isOwnStream(memberStreams, row)) continue;
    if (known.has(name)) {
      const from = known.get(name) ?? look.currentLsn;
      const isThere = from !== null && confirming.has(name) && hasReached(row?.replayLsn, from);
      after.set(name, isThere ? 0n : from);
    } else if (confirming.has(name) && look.checkpointerListens) after.set(name, null);
  }
  // The look may be older than the last change of the setting.
  return stillWaitedFor(after, memory.lead.configured.plan);
}

/**
 * The memory once `plan` may be in force. A commit can then be acknowledged without the standbys that it does not name, even if
 * no look ever shows that setting. So they must catch up again.
 */
export function stillWaitedFor(known: LeadMemory['synchronous'], plan: ServerPlan | null): LeadMemory['synchronous'] {
  if (known === null || known.size === 0 || plan?.synchronousStandbyNames == null) return known;
  if (waitsForever(plan.synchronousStandbyNames)) return known;
  const { count, names } = parseCommitRule(plan.synchronousStandbyNames);
  return new Map([...known].filter(([name]) => count === names.length && names.includes(name)));
}
