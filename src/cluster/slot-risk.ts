import { onceForEach, onceForEachPair } from '../base/once.ts';
import type { ClusterKeys, Member, Status } from '../domain/cluster.ts';
import { isUnready } from '../domain/slot.ts';
import { configIn } from './config.ts';

/** The logical slots that the next leader should have. One that is invalidated on the primary is lost whoever leads. */
export function slotsToKeep(status: Status | null | undefined): readonly string[] {
  return validIn(status ?? null);
}

const validIn = onceForEach((status: Status | null): readonly string[] =>
  [...(status?.extras?.logical ?? [])].filter(([, slot]) => slot.invalidation === null).map(([name]) => name),
);

/**
 * The slots that are not ready on the member, sorted. A slot that it does not report is not ready. A Patroni reports none, and
 * copies only the declared ones.
 */
export const unreadySlotsOf = onceForEachPair((keys: ClusterKeys, member: Member): readonly string[] => {
  const status = keys.status?.value;
  const copiedByPatroni = new Set(
    member.extras === null ? (status?.extras?.declared ?? configIn(keys)?.slots.keys()) : [],
  );
  const lacking = slotsToKeep(status).filter(
    (name) => member.slots.get(name)?.verdict.kind !== 'ready' && !copiedByPatroni.has(name),
  );
  const reported = [...member.slots.values()].filter(isUnready).map(({ slot }) => slot);
  return [...new Set([...lacking, ...reported])].sort();
});

/** How many slots a promotion of the member puts at risk. Nobody has verified a Patroni's copies, so each counts half. */
export function slotRiskOf(keys: ClusterKeys, member: Member): number {
  const unready = unreadySlotsOf(keys, member).length;
  return member.extras === null ? (unready + slotsToKeep(keys.status?.value).length) / 2 : unready;
}
