import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { isUnready } from '../../domain/slot.ts';

/**
 * What a standby still lacks after it, or its upstream, was restarted; null = it is back in service. `before`: the keys
 * from before that restart. A slot that was not ready then is not waited for.
 */
export function notBackBecause(name: string, before: ClusterKeys, now: ClusterKeys): string | null {
  const [was, key] = [before.members.get(name), now.members.get(name)];
  if (key?.session == null || key.value === null) return `the agent of ${name} is not running`;
  const { state, role, replicationState, tags, extras, slots } = key.value;
  if (state !== 'running') return `${name} is ${state}`;
  if (role !== 'replica') return `${name} is not a standby`;
  if (tags.nostream || leaderName(now) === null) return null;
  const since = extras?.receivesSinceMs ?? null;
  const isStale = since === null ? key.modifyIndex === was?.modifyIndex : since === was?.value?.extras?.receivesSinceMs;
  if (replicationState !== 'streaming' || isStale) return `${name} is not streaming`;
  const unreadyBefore = [...(was?.value?.slots.values() ?? [])].filter(isUnready).map(({ slot }) => slot);
  const unready = [...slots.values()].filter((one) => isUnready(one) && !unreadyBefore.includes(one.slot));
  return unready.length === 0 ? null : `slots are not ready on ${name}: ${unready.map(({ slot }) => slot).join(', ')}`;
}
