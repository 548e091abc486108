import { sql } from '../../base/command.ts';
import { equal } from '../../base/equal.ts';
import { onceForInputs } from '../../base/once.ts';
import { currentStatus } from '../../cluster/members.ts';
import { leaderName, type LostSlot, type Status } from '../../domain/cluster.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { Reason } from '../../domain/reason.ts';
import { hasReplayedTo, type ServerLook } from '../../domain/server.ts';
import {
  invalidationOf,
  type LogicalSlot,
  type PhysicalSlot,
  type SlotVerdict,
  type Verdict,
} from '../../domain/slot.ts';
import { isTemplateName } from '../../domain/template.ts';
import {
  configOf,
  findSlot,
  followedByName,
  type FollowedSlot,
  followedSlots,
  freshLook,
  holdsLeader,
  isIgnored,
  isTransient,
  logicalSlots,
  physicalSlots,
  slotFailure,
  slotsBesides,
} from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isConsumersOwn } from './cluster-slots.ts';
import { waitsForCommits } from './commit-pause.ts';
import { lossOf } from './decodable.ts';
import { unprovenBecause, withEvidence } from './evidence.ts';
import { excludedBecause } from './exclusion.ts';
import { supersededBecause } from './former-primary.ts';
import { otherSlotBecause } from './incarnation.ts';
import { isUsableLastCopy } from './last-copy.ts';
import { mayRestartFor, methodOf, whyNoRestart } from './method.ts';
import { nativeVerdict } from './native.ts';
import { undecodableWith, unprintableWith } from './output-plugins.ts';
import { wantedPhysicalSlots } from './physical-slots.ts';
import { awaitedPublications } from './publications.ts';
import { standbyClusterOf } from './standby-cluster.ts';
import { templateFor } from './templates.ts';
import { excludedBy, howToDeclare, unfollowedSlots } from './unprotected.ts';

/**
 * The verdict on every followed, declared or left-over slot of this member (S2), sorted by name. Empty while the server does not
 * answer or the primary's slots are unknown, because an old verdict could mislead.
 */
export function verdictsOf(view: View): readonly SlotVerdict[] {
  const look = freshLook(view.local);
  if (look === null) return reusing(view.verdicts, []);
  const verdicts = look.role === 'primary' ? onPrimary(view, look) : onStandby(view, look);
  return reusing(
    view.verdicts,
    verdicts.sort((a, b) => (a.slot < b.slot ? -1 : 1)),
  );
}

/** Unchanged verdicts keep their objects, and so does an unchanged list. What is derived from them is then reused too. */
function reusing(before: readonly SlotVerdict[], now: readonly SlotVerdict[]): readonly SlotVerdict[] {
  const kept = now.map((found, at) => {
    const was = before[at];
    return was?.position === found.position && equal(was, found) ? was : found;
  });
  return kept.length === before.length && kept.every((found, at) => found === before[at]) ? before : kept;
}

const ready: Verdict = { kind: 'ready' };

/** The verdicts on the primary's logical slots that are published, lost, declared or being created. */
const onProtected = onceForInputs(
  (look: ServerLook, config: DynamicConfig | null, status: Status | null, leads: boolean) => {
    const lost: ReadonlyMap<string, LostSlot> = status?.extras?.lost ?? new Map<string, LostSlot>();
    const names = new Set([...(status?.extras?.logical.keys() ?? []), ...lost.keys()]);
    for (const [name, declared] of config?.slots ?? []) if (declared.type === 'logical') names.add(name);
    for (const slot of logicalSlots(look)) if (isBeingCreated(config, slot)) names.add(slot.name);
    const verdicts: SlotVerdict[] = [];
    for (const name of names) {
      const slot = findSlot(look, name);
      if (slot !== undefined && slot.type !== 'logical') continue;
      const isToCome = slot === undefined && !lost.has(name);
      const awaited = isToCome ? awaitedPublications(look, name, config?.slots.get(name)) : null;
      verdicts.push({
        slot: name,
        type: 'logical',
        verdict: awaited === null ? verdictOnPrimary(slot, lost.get(name), leads) : notReady(awaited),
        position: slot?.confirmedFlushLsn ?? null,
      });
    }
    return { names, found: verdicts };
  },
);

function onPrimary(view: View, look: ServerLook): SlotVerdict[] {
  const { names, found } = onProtected(look, configOf(view), currentStatus(view.consul.keys), holdsLeader(view));
  const superseded = supersededBecause(view, look);
  const verdicts = found.map((each) =>
    superseded !== null && each.verdict.kind === 'ready' ? { ...each, verdict: notReady(superseded) } : each,
  );
  for (const slot of unfollowedSlots(view, look)) {
    // A lost slot that its consumer has created again has a verdict until the loss leaves `status`.
    if (names.has(slot.name)) continue;
    const by = excludedBy(view.config, slot);
    const { command } = howToDeclare(view, look, slot);
    const reason: Reason = by === null ? { code: 'unprotected', command } : { code: 'excluded', by, command };
    const verdict: Verdict = { kind: 'unprotected', reason };
    verdicts.push({ slot: slot.name, type: 'logical', verdict, position: slot.confirmedFlushLsn });
  }
  // A logical slot can have the name of a declared physical one, which is reported as a conflict.
  const physical = declaredPhysical(view, look).filter(({ slot }) => !verdicts.some((other) => other.slot === slot));
  return [...verdicts, ...physical];
}

/** PostgreSQL lists a slot while its creation waits for running transactions, which can take hours. */
function isBeingCreated(config: DynamicConfig | null, slot: LogicalSlot): boolean {
  if (slot.confirmedFlushLsn !== null || isTransient(slot) || isTemplateName(slot.name)) return false;
  return excludedBy(config, slot) === null;
}

function verdictOnPrimary(slot: LogicalSlot | undefined, lost: LostSlot | undefined, leads: boolean): Verdict {
  if (slot === undefined) {
    if (lost !== undefined) return { kind: 'lost', reason: { code: 'changes_lost', why: lost.why, from: lost.from } };
    return notReady({ code: leads ? 'not_created' : 'not_created_by_leader' });
  }
  const invalid = invalidationOf(slot);
  if (invalid !== null) return { kind: 'lost', reason: { code: 'invalidated', on: null, by: invalid } };
  return slot.confirmedFlushLsn === null ? notReady({ code: 'being_created' }) : ready;
}

function onStandby(view: View, look: ServerLook): SlotVerdict[] {
  const followed = followedSlots(view);
  if (followed === null) return [];
  const excluded = excludedBecause(view);
  const copies = excluded === null ? onCopies(view, look, followed) : [];
  const leftOver = excluded === null ? slotsBesides(followed, look) : logicalSlots(look);
  return [...copies, ...onOrphans(view, look, leftOver), ...declaredPhysical(view, look)];
}

function onCopies(view: View, look: ServerLook, followed: readonly FollowedSlot[]): SlotVerdict[] {
  // Reads and drills from before this server's own term were about a copy, which has been the consumer's slot since.
  const isCopy = !isStillItsConsumers(view, look);
  const consulted = { reads: isCopy, drills: isCopy };
  return followed.map((slot) => {
    const local = findSlot(look, slot.name);
    const found: SlotVerdict = {
      slot: slot.name,
      type: 'logical',
      verdict: local?.type === 'physical' ? nameTakenByPhysical(slot.name) : verdictOnStandby(view, look, slot, local),
      position: local?.type === 'logical' ? local.confirmedFlushLsn : null,
      method: methodOf(view, look, slot),
    };
    return withEvidence(found, view, look, consulted);
  });
}

function nameTakenByPhysical(name: string): Verdict {
  return notReady({ code: 'name_taken_by_physical', command: sql`SELECT pg_drop_replication_slot(${name})`.text });
}

function onOrphans(view: View, look: ServerLook, leftOver: readonly LogicalSlot[]): SlotVerdict[] {
  // This server was the primary until now, and the last `status` may be older than the slots.
  if (isStillItsConsumers(view, look)) return [];
  const verdicts: SlotVerdict[] = [];
  for (const slot of leftOver) {
    if (isTransient(slot) || isTemplateName(slot.name) || isIgnored(configOf(view), slot)) continue;
    const verdict: Verdict = { kind: 'orphan', reason: orphanedBecause(view, look, slot) };
    verdicts.push({ slot: slot.name, type: 'logical', verdict, position: slot.confirmedFlushLsn });
  }
  return verdicts;
}

function orphanedBecause(view: View, look: ServerLook, slot: LogicalSlot): Reason {
  if (isConsumersOwn(view.ledger, look, slot)) return { code: 'consumers_own' };
  const excluded = excludedBecause(view);
  const isOnPrimary = followedByName(view).has(slot.name);
  if (excluded !== null && isOnPrimary) return excluded;
  return isUsableLastCopy(view, look, slot) ? { code: 'last_copy' } : { code: 'not_on_primary' };
}

function declaredPhysical(view: View, look: ServerLook): SlotVerdict[] {
  const verdicts: SlotVerdict[] = [];
  const present = new Map(physicalSlots(look).map((slot) => [slot.name, slot]));
  for (const name of wantedPhysicalSlots(view).keys()) {
    const slot = present.get(name);
    const verdict = verdictOnPhysical(slot);
    verdicts.push({ slot: name, type: 'physical', verdict, position: slot?.restartLsn ?? null });
  }
  return verdicts;
}

function verdictOnPhysical(slot: PhysicalSlot | undefined): Verdict {
  if (slot === undefined) return notReady({ code: 'not_created' });
  if (slot.walStatus === 'lost') return { kind: 'lost', reason: physicalLoss(slot.invalidation) };
  return slot.restartLsn === null ? notReady({ code: 'no_wal_reserved' }) : ready;
}

function physicalLoss(by = 'wal_removed'): Reason {
  return by === 'wal_removed' ? { code: by } : { code: 'invalidated', on: null, by };
}

function verdictOnStandby(
  view: View,
  look: ServerLook,
  followed: FollowedSlot,
  local: LogicalSlot | undefined,
): Verdict {
  const obstacle = obstacleToAnyCopy(view, look, followed, local);
  const { invalidation } = followed.report;
  if (invalidation !== null) {
    if (obstacle === null && local !== undefined && isUsableLastCopy(view, look, local))
      return { kind: 'orphan', reason: { code: 'last_copy' } };
    return { kind: 'lost', reason: { code: 'invalidated', on: 'primary', by: invalidation } };
  }
  if (obstacle !== null) return notReady(obstacle);
  if (methodOf(view, look, followed) === 'native') return nativeVerdict(view, look, followed, local);
  if (local === undefined) {
    return notReady({ code: 'not_here', cause: missingBecause(view, look, followed) });
  }
  const damage = damageOf(followed, local);
  if (damage?.kind === 'not_ready') {
    const cause = missingBecause(view, look, followed);
    return cause === null ? damage : notReady({ code: 'replacement_waits', damage: damage.reason, cause });
  }
  if (damage !== null) return damage;
  if (local.temporary) return notReady({ code: 'temporary' });
  if (isStillItsConsumers(view, look)) return ready;
  const position = local.confirmedFlushLsn;
  if (position === null || local.restartLsn === null || local.catalogXmin === null)
    return notReady({ code: 'no_position' });
  if (!hasReplayedTo(look, position))
    return notReady({ code: 'not_replayed', position, replayed: look.replayedLsn ?? 0n });
  const unproven = unprovenBecause(view, look, followed, local);
  if (unproven !== null) return notReady(unproven);
  if (position <= followed.position) return ready;
  // This comes last, because a copy that is `ahead` is taken to lose at most the changes up to its position.
  const isRead = (view.memory.slots.get(followed.name)?.reader ?? null) !== null;
  return { kind: 'ahead', reason: { code: 'ahead', isRead, position, confirmed: followed.position } };
}

/** Why no copy on this server can serve the slot's consumer; null = no obstacle is known. */
function obstacleToAnyCopy(
  view: View,
  look: ServerLook,
  { report }: FollowedSlot,
  local: LogicalSlot | undefined,
): Reason | null {
  const scope = view.consul.keys?.initialize?.value ?? '';
  if (scope !== '' && scope !== look.systemIdentifier)
    return { code: 'foreign_to_scope', identifier: look.systemIdentifier, scope };
  const refused = undecodableWith(look, report.plugin) ?? unprintableWith(look, report);
  if (refused !== null) return refused;
  return local !== undefined && isConsumersOwn(view.ledger, look, local) ? { code: 'name_taken_by_consumer' } : null;
}

/**
 * Whether the last `status` describes this very server: it led until now, and nobody has led since. Then its slots are the
 * consumers' own, and it may lead again without a loss.
 */
export function isStillItsConsumers(view: View, look: ServerLook): boolean {
  const { keys } = view.consul;
  if (keys === null || leaderName(keys) !== view.self.name) return false;
  const isFollowing = look.receiver !== null || standbyClusterOf(view) !== null;
  if (isFollowing) return false;
  const published = currentStatus(keys)?.extras ?? null;
  // In a standby cluster that is being promoted, `status` describes the remote primary's slots.
  return published?.timeline === look.timeline && published.remote === undefined;
}

/** What a missing followed slot waits for; null = nothing that is known. */
function missingBecause(view: View, look: ServerLook, followed: FollowedSlot): Reason | null {
  const skipped = whyNoRestart(look) ?? view.memory.copies.get(followed.name)?.skipped ?? null;
  const copyError = view.failures.get('copy_slots')?.message ?? null;
  if (methodOf(view, look, followed) === 'template') {
    const answer = templateFor(look, followed);
    if (answer.kind === 'making') return answer.why;
    if (answer.kind === 'newer') {
      const mayRestart = mayRestartFor(view, look) && !waitsForCommits(view, look);
      const permission = mayRestart ? 'allowed' : 'not_allowed';
      const error = skipped ?? (mayRestart ? copyError : null);
      const fileCopy = error === null ? permission : { failed: error };
      return { ...answer.why, code: 'older_than_template_waits', fileCopy };
    }
    return failed(slotFailure(view, 'copy_from_template', followed.name)?.message ?? null);
  }
  if (skipped !== null) return failed(skipped);
  if (!mayRestartFor(view, look)) return { code: 'restart_not_allowed' };
  return waitsForCommits(view, look) ? { code: 'commits_would_wait' } : failed(copyError);
}

function failed(message: string | null): Reason | null {
  return message === null ? null : { code: 'copy_failed', message };
}

/** Why the local slot is unusable and must be replaced; null = it is usable. */
export function damageOf(followed: FollowedSlot, local: LogicalSlot): Verdict | null {
  const other = otherSlotBecause(followed, local);
  if (other !== null) return notReady(other);
  // The primary dropped its last logical slot, so PostgreSQL invalidated this copy. Its original is gone as well, so nothing more
  // is lost.
  return local.invalidation === 'wal_level_insufficient' ? notReady({ code: 'primary_had_none' }) : lossOf(local);
}

function notReady(reason: Reason): Verdict {
  return { kind: 'not_ready', reason };
}
