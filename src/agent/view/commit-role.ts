import { listedRole } from '../../cluster/quorum.ts';
import { missingMembersIn } from '../../cluster/roster.ts';
import { isSyncStandby, streamSlotOf, synchronyIn } from '../../cluster/sync.ts';
import { type ClusterKeys, type Key, leaderName, type Member } from '../../domain/cluster.ts';
import { requiredCount } from '../../domain/commit-rule.ts';
import type { ReplicationClient, ServerLook } from '../../domain/server.ts';
import type { CommitRole } from '../../domain/service.ts';
import { isOvertaken, isSilent } from '../../manage/view/replies.ts';
import type { LeadMemory } from '../../turn/lead-state.ts';
import { configOf, freshLook, ownUpstream, physicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

const commitRoles: ReadonlyMap<string, CommitRole> = new Map([
  ['sync', 'sync'],
  ['quorum', 'quorum'],
  ['potential', 'async'],
  ['async', 'async'],
] as const);

/**
 * The standbys of this primary by their slots, or by their application names if they have none. Where an operator sets
 * `synchronous_standby_names`, only the primary knows which of them are synchronous.
 */
export function reportedCommitRoles(view: View): ReadonlyMap<string, CommitRole> {
  const look = reportingLook(view);
  if (look === null) return new Map();
  const physical = new Set(physicalSlots(look).map(({ name }) => name));
  return new Map(
    look.replication.flatMap(({ slotName, applicationName, state, syncState }) => {
      const role = commitRoles.get(syncState);
      const isStandby = state === 'streaming' && (slotName === null || physical.has(slotName));
      return isStandby && role !== undefined ? [[slotName ?? applicationName, role] as const] : [];
    }),
  );
}

/** Whether commits on this primary wait for every standby that is able to confirm them. */
export function hasNoSpareStandby(view: View): boolean {
  const look = reportingLook(view);
  if (look === null || look.settings.synchronousStandbyNames.trim() === '') return false;
  const able = look.replication.filter(({ state, syncState }) => state === 'streaming' && syncState !== 'async');
  return trustedStreams(view, able).length <= requiredCount(look.settings.synchronousStandbyNames);
}

/**
 * The primary lists a standby that hangs, or whose host is lost, until `wal_sender_timeout`. So while a member is away, only the
 * streams of the members that are in service count.
 */
function trustedStreams(view: View, streams: readonly ReplicationClient[]): readonly ReplicationClient[] {
  const { keys } = view.consul;
  if (keys === null) return streams;
  const standbys = [...keys.members].filter(([name]) => name !== leaderName(keys));
  const inService = standbys.filter(([name, key]) => isInService(key) && !hasStoppedReplying(view.memory.lead, name));
  if (inService.length === standbys.length && missingMembersIn(keys).length === 0) return streams;
  return streams.filter(({ slotName, applicationName }) =>
    inService.some(([name]) => name === applicationName || streamSlotOf(keys, name) === slotName),
  );
}

/** A standby is `restarting` while it prepares a file copy, and still streams then. */
function isInService({ session, value }: Key<Member>): boolean {
  return session !== null && (value?.state === 'running' || value?.state === 'restarting');
}

/** The key of a lost host says `running` until its session expires. */
function hasStoppedReplying(lead: LeadMemory, name: string): boolean {
  return isSilent(lead, name) || isOvertaken(lead, name);
}

/** Null = this is no primary, or its standbys are in the key `sync`. */
function reportingLook(view: View): ServerLook | null {
  const look = freshLook(view.local);
  return look?.role === 'primary' && (view.self.ha !== 'manage' || isListOfOthers(view, look)) ? look : null;
}

function isListOfOthers(view: View, { settings }: ServerLook): boolean {
  return configOf(view)?.lead.synchronousMode === false && settings.synchronousStandbyNames.trim() !== '';
}

/** Whether commits wait for this standby; null = unknown. */
export function ownCommitRole(view: View, keys: ClusterKeys): CommitRole | null {
  const { name, ha } = view.self;
  if (ha === 'manage') {
    const config = configOf(view);
    const { kind } = synchronyIn(keys, config);
    if (kind === 'unknown') return null;
    if (kind === 'off') return reportedRole(view, keys) ?? 'async';
    if (!isSyncStandby(keys, name)) return 'async';
    return listedRole(keys, config) === 'quorum_standby' ? 'quorum' : 'sync';
  }
  return reportedRole(view, keys);
}

function reportedRole(view: View, keys: ClusterKeys): CommitRole | null {
  const leader = leaderName(keys);
  if (leader === null) return null;
  const upstream = ownUpstream(view);
  // Commits never wait for a cascaded standby.
  if (upstream !== null && upstream !== leader) return 'async';
  const slot = view.local.look?.settings.primarySlotName ?? '';
  return keys.members.get(leader)?.value?.extras?.commitRoles?.get(slot === '' ? view.self.name : slot) ?? null;
}
