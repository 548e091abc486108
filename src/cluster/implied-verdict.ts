import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import type { Verdict } from '../domain/slot.ts';
import { configIn } from './config.ts';
import { currentStatus } from './members.ts';

/**
 * The verdict on a slot that a standby does not report, where the other keys explain why it has no copy: the primary lacks the
 * slot, or a tag excludes the standby. Null = unknown.
 */
export function impliedVerdict(keys: ClusterKeys, standby: string, slot: string): Verdict | null {
  const extras = currentStatus(keys)?.extras ?? null;
  const member = keys.members.get(standby)?.value ?? null;
  if (extras === null || member === null || standby === leaderName(keys)) return null;
  const lost = extras.lost.get(slot);
  if (lost !== undefined) return { kind: 'lost', reason: { code: 'changes_lost', why: lost.why, from: lost.from } };
  if (extras.logical.has(slot)) {
    const tag = (['nofailover', 'nostream'] as const).find((name) => member.tags[name]);
    return tag === undefined ? null : { kind: 'not_ready', reason: { code: 'tagged', tag } };
  }
  const onPrimary = keys.members.get(leaderName(keys) ?? '')?.value?.slots.get(slot);
  if (onPrimary?.type === 'logical' && onPrimary.verdict.kind === 'not_ready') return onPrimary.verdict;
  const isAwaited = onPrimary === undefined && configIn(keys)?.slots.get(slot)?.type === 'logical';
  return isAwaited ? { kind: 'not_ready', reason: { code: 'not_created' } } : null;
}
