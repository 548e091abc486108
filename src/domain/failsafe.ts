import type { Lsn } from './lsn.ts';

/** What a leader without Consul sends to every other member: the body of `POST /failsafe`. */
export interface FailsafeCall {
  readonly leader: string;
  readonly connUrl: string | null;
  readonly apiUrl: string | null;
  /** The slot positions on the leader, as in the key `status`, and under the leader's own slot name the end of its WAL. */
  readonly slots: ReadonlyMap<string, Lsn>;
  /** slotkeeper's own: identifies each logical slot (`LogicalSlotReport.incarnation`). */
  readonly incarnations: ReadonlyMap<string, Lsn>;
  /** slotkeeper's own: the present value of `StatusExtras.ceiling`. */
  readonly ceiling: Lsn | null;
  /** slotkeeper's own: how long the answer binds the member, at least; null = `ttl` counts. */
  readonly bindsMs: number | null;
}

export type FailsafeAnswer =
  /** `position`: the end of the WAL that the member has received; null = it does not say. */
  { readonly kind: 'accepted'; readonly position: Lsn | null } | { readonly kind: 'refused'; readonly why: string };

/** All other members have agreed that this leader goes on without Consul. Times are monotonic milliseconds. */
export interface Agreement {
  readonly term: number;
  /** When this leader stops leading unless the others agree again. */
  readonly deadlineMs: number;
  /** The TTL of the session under which the term was led. */
  readonly ttlSeconds: number;
  /** The WAL positions in the members' answers. While Consul is down, their keys are outdated. */
  readonly positions: ReadonlyMap<string, Lsn>;
}

/** This member has agreed that another one goes on as the leader. */
export interface Acceptance {
  readonly call: FailsafeCall;
  /**
   * The slot positions that such requests reported (`told-positions.ts`). They count while `status` has this `ModifyIndex`. Null
   * = two requests contradicted each other.
   */
  readonly believed: { readonly index: number; readonly positions: ReadonlyMap<string, Lsn | null> };
  /** Until this time the member neither leads nor lets its server accept writes. */
  readonly untilMs: number;
}

/** What must be remembered for failsafe mode (L11). */
export interface FailsafeMemory {
  readonly agreement: Agreement | null;
  readonly askedAtMs: number | null;
  /** The members that did not agree to the last request, and why. */
  readonly objections: ReadonlyMap<string, string>;
  /** Members that the key `failsafe` may list by now, because a write was sent and not yet read back. */
  readonly attempted: ReadonlyMap<string, string>;
  readonly acceptance: Acceptance | null;
  /** How far consumers of a leader without Consul may have read, by its own requests; null = none said so. */
  readonly ceiling: Lsn | null;
  /** The leader that said so. */
  readonly ceilingOf: string | null;
  /** When this run of the agent began. What an earlier run has agreed to is not known. */
  readonly startedAtMs: number;
}
