import { saidSlot, saidVerdict } from '../../domain/check.ts';
import { isSameReason } from '../../domain/reason.ts';
import type { Gap, SlotVerdict, Verdict } from '../../domain/slot.ts';
import { followedSlots, freshLook } from '../../turn/select.ts';
import type { Memory, View } from '../../turn/view.ts';
import { isToldByLeader } from '../event/echo.ts';
import type { AgentEvent } from '../event/event.ts';
import { slotLoudnessOf } from '../event/loudness.ts';

/** What happened to the slots of the cluster, by the keys in Consul, and what a promotion found. */
export function slotEventsBetween(before: View | null, next: View): AgentEvent[] {
  return [...promotionEvents(before, next.memory), ...gapEvents(before, next), ...undoneEvents(before, next)];
}

/** A slot on this server, and what has been reported about it. */
interface ToldSlot {
  readonly found: SlotVerdict;
  /** Since when it is not ready; null = it is ready. */
  readonly unreadySinceMs: number | null;
  /** How long it had not been ready at the last report. */
  readonly toldAgeMs: number;
  readonly wasReady: boolean;
}

/** By name. */
export type ToldSlots = ReadonlyMap<string, ToldSlot>;

/** Reports each change of a verdict. A slot that stays unusable is reported again when its log level rises (`slotLoudnessOf`). */
export function verdictEvents(
  before: ToldSlots,
  view: View,
): { readonly told: ToldSlots; readonly events: readonly AgentEvent[] } {
  const { nowMs, verdicts } = view;
  const staysReady = ({ slot, type, verdict }: SlotVerdict): boolean => {
    const was = before.get(slot)?.found;
    return verdict.kind === 'ready' && was?.verdict.kind === 'ready' && was.type === type;
  };
  if (verdicts.length === before.size && verdicts.every(staysReady)) return { told: before, events: [] };
  const look = freshLook(view.local);
  const events: AgentEvent[] = [];
  const told = new Map<string, ToldSlot>();
  for (const found of verdicts) {
    const { slot, type, verdict, position } = found;
    const was = before.get(slot) ?? null;
    const from = was?.found.verdict ?? null;
    const isReady = verdict.kind === 'ready';
    const wasReady = was?.wasReady === true;
    const sinceMs = was?.unreadySinceMs ?? nowMs;
    const ageMs = nowMs - sinceMs;
    const isLouder = !isReady && was !== null && slotLoudnessOf(ageMs) !== slotLoudnessOf(was.toldAgeMs);
    const isNews = from === null || !isSameVerdict(from, verdict) || isLouder;
    const isFirst = was !== null && !wasReady && look?.role !== 'primary';
    if (isNews) {
      const change = { slot, type, from: from?.kind ?? null, to: saidVerdict(verdict), position };
      events.push({ kind: 'slot_verdict_changed', ...change, ageMs, isFirst });
    }
    const unreadySinceMs = isReady ? null : sinceMs;
    told.set(slot, {
      found,
      unreadySinceMs,
      toldAgeMs: isNews ? ageMs : (was?.toldAgeMs ?? 0),
      wasReady: wasReady || isReady,
    });
  }
  // No slot's state is known while the server does not answer, or while it is not known which slots there should be.
  const isKnown = look !== null && followedSlots(view) !== null;
  for (const [slot, was] of before) {
    if (told.has(slot)) continue;
    const { type, verdict } = was.found;
    if (!isKnown) told.set(slot, was);
    else {
      const change = { slot, type, from: verdict.kind, to: null, position: null };
      events.push({ kind: 'slot_verdict_changed', ...change, ageMs: 0, isFirst: false });
    }
  }
  return { told, events };
}

/** Positions and ids in a reason change all the time, which does not change the verdict. */
function isSameVerdict(a: Verdict, b: Verdict): boolean {
  if (a === b) return true;
  if (a.kind === 'ready' || b.kind === 'ready') return a.kind === b.kind;
  return a.kind === b.kind && isSameReason(a.reason, b.reason);
}

function promotionEvents(before: View | null, memory: Memory): AgentEvent[] {
  const { promotion } = memory;
  if (promotion === null || promotion.timeline === before?.memory.promotion?.timeline) return [];
  const logical = promotion.before.verdicts.filter(({ type }) => type === 'logical');
  // Left-over slots have no consumer here, so nobody loses anything with them.
  const unready = logical.filter(({ verdict }) => verdict.kind !== 'ready' && verdict.kind !== 'orphan');
  return [{ kind: 'promoted', timeline: promotion.timeline, slots: logical.length, unready: unready.map(saidSlot) }];
}

/** Slots that are lost now, also at the start of the agent; and gaps that were recorded since. */
function gapEvents(before: View | null, next: View): AgentEvent[] {
  const known = new Set([...openGaps(before), ...recordedGaps(before)].map(nameOf));
  const recorded = before?.consul.keys == null ? [] : recordedGaps(next);
  const fresh = new Map([...openGaps(next), ...recorded].map((gap) => [nameOf(gap), gap]));
  const isEcho = isToldByLeader(next);
  return [...fresh].filter(([name]) => !known.has(name)).map(([, gap]) => ({ kind: 'slot_lost', gap, isEcho }));
}

/** Entries from before the start of this agent have been reported already. */
function undoneEvents(before: View | null, next: View): AgentEvent[] {
  const history = next.consul.keys?.slotHistory?.value ?? [];
  const known = before?.consul.keys?.slotHistory?.value ?? [];
  if (before?.consul.keys == null || history === known) return [];
  const told = new Set(known.map(({ timeline }) => timeline));
  const fresh = history.filter(({ timeline }) => !told.has(timeline));
  const isEcho = isToldByLeader(next);
  // An entry gets more ranges when the former primary or a consumer returns.
  const reported = new Set(
    known.flatMap(({ timeline, undone = [] }) => undone.map(({ slot }) => `${timeline} ${slot}`)),
  );
  return [
    ...fresh
      .flatMap(({ formerSite }) => formerSite ?? [])
      .map((site) => ({ kind: 'site_taken_over', site, isEcho }) as const),
    ...history
      .flatMap(({ timeline, undone = [] }) => undone.filter(({ slot }) => !reported.has(`${timeline} ${slot}`)))
      .map((undone) => ({ kind: 'slot_undone', undone, isEcho }) as const),
  ];
}

function openGaps(view: View | null): readonly Gap[] {
  const lost = view?.consul.keys?.status?.value?.extras?.lost ?? new Map<string, { from: bigint; why: string }>();
  return [...lost].map(([slot, { from, why }]) => ({ slot, from, to: null, why }));
}

function recordedGaps(view: View | null): readonly Gap[] {
  return (view?.consul.keys?.slotHistory?.value ?? []).flatMap((entry) => entry.gaps);
}

function nameOf(gap: Gap): string {
  return `${gap.slot} ${gap.from} ${gap.to ?? 'open'}`;
}
