import { leaderName } from '../../domain/cluster.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { NotesOnDisk } from '../../domain/disk.ts';
import type { ReasonOf } from '../../domain/reason.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { freshLook, isManualFailover } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { unrecordedBecause } from './no-record.ts';

/** Why this member must not lead with its data before an operator says so, although nobody leads in this scope. */
export type NotTakenOver = ReasonOf<'led_elsewhere' | 'no_leader_record' | 'not_taken_over'>;

/**
 * Protects data that belongs to another scope, or is not taken over yet. This happens when a cluster is taken over host by host,
 * or when `scope`, `namespace` or the data center in one member's file is wrong. The standbys then see no leader here, although
 * somebody may lead elsewhere. Null = no such sign, or an operator has named this member.
 */
export function notTakenOverBecause(view: View): NotTakenOver | null {
  if (isManualFailover(view)) return null;
  // The leader of a standby cluster accepts no writes.
  if (standbyClusterOf(view) !== null) return null;
  return ledElsewhere(view) ?? unrecordedBecause(view);
}

/** The scope or namespace that last led this data, if the agent's file names another one; null = it is the same. */
export function ledElsewhere(view: View): ReasonOf<'led_elsewhere'> | null {
  const { ledUnder } = view.memory.lead.data;
  const here = view.self.managed?.home ?? null;
  if (ledUnder === null || here === null || ledUnder === here || isManualFailover(view)) return null;
  return { code: 'led_elsewhere', ledUnder, here };
}

/** The scope to record next to the data; null = none. Somebody must lead in it, and this server must be the leader's or stream. */
export function scopeToNote(view: View): string | null {
  const { keys } = view.consul;
  const here = view.self.managed?.home ?? null;
  if (keys === null || here === null || here === view.memory.lead.data.ledUnder) return null;
  const look = freshLook(view.local);
  const leadingRole = standbyClusterOf(view) === null ? 'primary' : 'standby';
  const isOfIt =
    leaderName(keys) === view.self.name ? look?.role === leadingRole : look?.receiver?.status === 'streaming';
  return leaderName(keys) !== null && isOfIt ? here : null;
}

/**
 * Whether the agent's file makes this data a standby cluster under a new scope. The saved configuration is then that of the
 * former cluster, and does not apply. Without a recorded scope, as after Patroni or a recent copy, the origin of the saved
 * configuration is unknown. It must then not promote a server that has never accepted writes.
 */
export function isMovedToStandbyCluster(
  { self: { managed, name } }: View,
  { ledUnder, term }: NotesOnDisk,
  saved: DynamicConfig | null,
): boolean {
  if (managed?.bootstrapConfig?.lead.standbyCluster == null) return false;
  if (ledUnder !== null) return ledUnder !== managed.home;
  return saved?.lead.standbyCluster === null && term?.member !== name;
}
