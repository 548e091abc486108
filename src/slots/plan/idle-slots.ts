import { backoffMs, type BackoffPolicy } from '../../base/backoff.ts';
import { hasReached, type Lsn } from '../../domain/lsn.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { invalidationOf, type LogicalSlot, type Verdict } from '../../domain/slot.ts';
import { majorOf } from '../../domain/version.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { configOf, freshLook, membersWaiting } from '../../turn/select.ts';
import type { ConsulView, Memory, View } from '../../turn/view.ts';
import { isMarkedSoon } from '../view/marks.ts';
import { templatesSince } from '../view/method.ts';
import { attemptsFor } from '../view/native-memory.ts';
import { mayPublish } from './leader-key.ts';
import { followedOnPrimary } from './status.ts';

/** A slot that nobody has used for this long is idle. */
const idleForMs = 1_000;
/** A record of the running transactions is written at once, but flushed a little later. It can be decoded only after that. */
const flushedWithinMs = 300;
/**
 * A slot's catalog_xmin follows its position one step later, so the second attempt comes soon. A standby may also wait for
 * something that this can't solve. So each further attempt for the same standbys waits longer.
 */
const moveBackoff: BackoffPolicy = { firstMs: 1_000, factor: 10, maxMs: 300_000 };
/** How long a slot with pending changes is left alone, because looking for them decodes all of its WAL. */
const changesWaitMs = 60_000;

/**
 * Moves idle slots that are too old for standbys to take over, from a template or by PostgreSQL (FACTS 3). Their consumers do not
 * move them. They are moved only past WAL that holds nothing for the consumer, and only with `move_idle_slots`. A consumer may
 * compare the slot with its own position. A slot that slotkeeper has made and nobody has used yet has no such consumer.
 */
export function planIdleSlots(view: View): readonly Intent[] {
  const look = freshLook(view.local);
  if (look?.role !== 'primary' || majorOf(look.versionNum) < templatesSince || !mayPublish(view)) return [];
  return movable(view, look).flatMap((slot) => moveIdle(view, look, slot));
}

/** Whether an idle slot could be moved, but still lacks a record of the running transactions from which it could begin. */
export function lacksRecordToMove(view: View, look: ServerLook): boolean {
  return movable(view, look).some((slot) => {
    const move = moveOf(view, slot);
    return move?.kind === 'due' && !isLoggedSince(view.memory, move.sinceMs);
  });
}

function movable(view: View, look: ServerLook): readonly LogicalSlot[] {
  if (view.config === null) return [];
  const { moveIdleSlots, method } = view.config.failoverSlots;
  if (view.ledger === null || method === 'file_copy') return [];
  const { unread } = view.memory.native;
  // A slot that will get the `failover` mark gets it first.
  return followedOnPrimary(view, look)
    .filter((slot) => moveIdleSlots || unread.has(slot.name))
    .filter((slot) => slot.failover || !isMarkedSoon(view, look, slot));
}

/** Moves an idle slot for the standbys that wait for it, or says why that is impossible. */
function moveIdle(view: View, look: ServerLook, slot: LogicalSlot): readonly Intent[] {
  const move = moveOf(view, slot);
  if (move === null) return [];
  if (move.kind === 'held') return [hold(`slot ${slot.name}`, move.why)];
  // The slot's start moves only to such a record. Without the privilege to log one, it depends on PostgreSQL's own records.
  if (look.privileges.logStandbySnapshot && !isFlushedSince(view, move.sinceMs)) return [];
  const { waiting } = move;
  const { name, database, plugin } = slot;
  const from = configOf(view)?.failoverSlots.moveIdleSlots === true ? undefined : view.memory.native.unread.get(name);
  return [
    act({ kind: 'move_idle_slot', slot: name, database, plugin, waiting, ...(from === undefined ? {} : { from }) }),
  ];
}

type Move =
  | { readonly kind: 'held'; readonly why: Reason }
  /** `sinceMs`: when the slot was last moved or tried. */
  | { readonly kind: 'due'; readonly sinceMs: number; readonly waiting: readonly string[] };

/** Null = the slot stays for now. */
function moveOf(view: View, slot: LogicalSlot): Move | null {
  const idle = view.memory.native.idle.get(slot.name);
  if (idle === undefined || slot.active || invalidationOf(slot) !== null) return null;
  const standbys = standbysWaiting(view, slot);
  if (standbys.length === 0 || view.nowMs - idle.sinceMs < idleForMs) return null;
  const waiting = standbys.map((name) => withTemplates(view.consul, name));
  const { tried } = idle;
  // The standby may have waited for its template first. Once that exists, a single move is enough.
  const count = isBehindTemplate(view.consul, slot, standbys) ? 1 : Math.max(1, attemptsFor(waiting, tried));
  const waitMs = tried?.moved === false ? changesWaitMs : backoffMs(moveBackoff, count, 1);
  if (tried !== null && view.nowMs - tried.atMs < waitMs) {
    if (tried.moved) return null;
    return { kind: 'held', why: { code: 'idle_slot_has_changes', standbys, from: idle.position } };
  }
  return { kind: 'due', sinceMs: tried?.atMs ?? idle.sinceMs, waiting };
}

function isLoggedSince(memory: Memory, sinceMs: number): boolean {
  return (memory.snapshotLoggedAtMs ?? -Infinity) > sinceMs;
}

/** Whether a new record was flushed. While records are logged repeatedly for members, an earlier one is flushed by now. */
function isFlushedSince(view: View, sinceMs: number): boolean {
  const ageMs = view.nowMs - (view.memory.snapshotLoggedAtMs ?? -Infinity);
  return isLoggedSince(view.memory, sinceMs) && (ageMs >= flushedWithinMs || membersWaiting(view).length > 0);
}

/**
 * The members that can't take the slot over yet, by their own reports; sorted. On every standby the slot must pass the position
 * from which that standby can decode. A direct standby with template copies of marked slots waits, too: PostgreSQL could not take
 * them over earlier (`isTooEarlyToTakeOver`).
 */
function standbysWaiting(view: View, { name: slot, failover, confirmedFlushLsn }: LogicalSlot): readonly string[] {
  return [...(view.consul.keys?.members ?? [])]
    .filter(([name, { value, session }]) => {
      const found = value?.slots.get(slot);
      if (name === view.self.name || session === null || found === undefined) return false;
      const isForPostgres = failover && value?.extras?.upstream === view.self.name;
      // The standby only has not got to this slot yet.
      const canCopy =
        found.method === 'template' &&
        found.position === null &&
        [...(value?.extras?.templates.values() ?? [])].some((template) => hasReached(confirmedFlushLsn, template));
      return (isToCome(found.verdict) && !canCopy) || (isForPostgres && found.method === 'template');
    })
    .map(([name]) => name)
    .sort();
}

/** Also a slot that was invalidated on the standby, since it is made again there. */
function isToCome({ kind }: Verdict): boolean {
  return kind === 'not_ready' || kind === 'lost';
}

/**
 * A standby with the databases of its templates. If a transaction runs where the slot begins, PostgreSQL can decode from there
 * only with another slot's snapshot. So a new template may make another move useful.
 */
function withTemplates(consul: ConsulView, name: string): string {
  const templates = consul.keys?.members.get(name)?.value?.extras?.templates.keys() ?? [];
  return [name, ...[...templates].sort()].join(' ');
}

/** Whether the slot is older than the template from which a standby should copy it. */
function isBehindTemplate(consul: ConsulView, slot: LogicalSlot, waiting: readonly string[]): boolean {
  return waiting.some((name) => {
    const member = consul.keys?.members.get(name)?.value;
    const found = member?.slots.get(slot.name);
    const templates = [...(member?.extras?.templates.values() ?? [])];
    const isToBeMade = found?.method === 'template' && (found.position === null || found.verdict.kind === 'lost');
    const isOlder = (template: Lsn): boolean => template > (slot.confirmedFlushLsn ?? template);
    return isToBeMade && templates.length > 0 && templates.every(isOlder);
  });
}
