// The extended lease: its terms in Consul, and its timings. docs/lease.md describes the protocol.

/** What a leader commits to. Followers take every duration from here, never from their own configuration. */
export interface LeaseTerms {
  readonly leader: string;
  readonly term: number;
  /** The leader is fenced within this time after its last heartbeat or voucher. Applies only if there are witnesses. */
  readonly shortMs: number;
  /** The leader is fenced within this time after its last heartbeat, or else before its session's lock delay ends. */
  readonly longMs: number;
  /** Followers wait this much longer: the leader's `watchdog.safety_margin`. */
  readonly marginMs: number;
  /** Any of these members can vouch for the leader, so all of them must consent to an eviction. */
  readonly witnesses: readonly string[];
  /** The `ModifyIndex` of the configuration that the leader applies; 0 = none. Another version may pause fencing. */
  readonly configIndex: number;
}

/** A leader whose server keeps running when its lease ends, because the cluster is paused. It applies to later terms too. */
export interface Unfenced {
  readonly leader: string;
  /** The term noted in the leader's data directory, which tells that data from other data under the same name; 0 = none. */
  readonly dataTerm: number;
}

/** The key `slotkeeper/lease`. `over` is the version that the write replaced, by which its author recognizes it. */
export type LeaseRecord =
  | { readonly state: 'extended'; readonly over: number; readonly terms: LeaseTerms }
  /** The session alone protects the leader key. With `unfenced`, the end of the session proves nothing. */
  | { readonly state: 'basic'; readonly over: number; readonly unfenced?: Unfenced }
  /** The leader gave up the key. */
  | { readonly state: 'released' }
  /** The lease of this term is proven to be over. */
  | { readonly state: 'evicted'; readonly term: number };

/** A promise that no successor writes for `forMs`, counted from the monotonic time `fromMs`. */
export interface Grant {
  readonly fromMs: number;
  readonly forMs: number;
}

/** The lease of this member as a leader. In any other term than the one named here, it is basic. */
export type OwnLease =
  | { readonly kind: 'basic' }
  /** Writes over version `over` were sent from `sinceMs` on. `limit` is the earliest eviction under any terms that Consul may hold. */
  | {
      readonly kind: 'changing';
      readonly term: number;
      readonly over: number;
      readonly sinceMs: number;
      readonly limit: Grant | null;
    }
  /** `index` is the version of the terms. Both times are taken before the event that they stand for. */
  | {
      readonly kind: 'extended';
      readonly term: number;
      readonly index: number;
      readonly terms: LeaseTerms;
      readonly beatAtMs: number;
      readonly vouchedAtMs: number;
    };

/** The lease in Consul as this member has observed it. */
export type SeenLease =
  | { readonly kind: 'basic' }
  /** Its keys were deleted, damaged or restored, so nobody is evicted. `leader` null = unknown. */
  | { readonly kind: 'uncertain'; readonly leader: string | null; readonly longest: Grant }
  | {
      readonly kind: 'extended';
      readonly terms: LeaseTerms;
      /** When the present heartbeat was first read. */
      readonly beatAtMs: number;
      /** Since when there was no heartbeat, no voucher from this member and no gap in its contact with Consul. */
      readonly silentSinceMs: number;
      readonly contactAtMs: number;
      /** Final for this heartbeat, because a published consent cannot be recalled. */
      readonly hasConsented: boolean;
    };

/** What this host's watchdog requires of a lease. */
export interface WatchdogNeeds {
  /** The timeout of a required watchdog; otherwise 0. */
  readonly timeoutMs: number;
  readonly marginMs: number | 'half';
}

export interface LeaseMemory {
  readonly own: OwnLease;
  readonly seen: SeenLease;
  /** Whether this run of the agent has replaced its member key, and with it any consent of an earlier run. */
  readonly isAnnounced: boolean;
  /** Null = no watchdog is in use. */
  readonly watchdog: WatchdogNeeds | null;
}

export const noLease: LeaseMemory = {
  own: { kind: 'basic' },
  seen: { kind: 'basic' },
  isAnnounced: false,
  watchdog: null,
};

export type LeaseEvent =
  /** Consul accepted a heartbeat, or a witness vouched, after `fromMs` and under the terms of version `index`. */
  | { readonly kind: 'beat' | 'voucher'; readonly index: number; readonly fromMs: number }
  /** This member is about to vouch for the leader. */
  | { readonly kind: 'vouching' }
  /** The leader's heartbeat is overdue. */
  | { readonly kind: 'late' }
  | { readonly kind: 'watchdog'; readonly needs: WatchdogNeeds | null };

/** A witness's connection to the leader's server. */
export interface WitnessConnection {
  readonly id: string;
  /** Whether the witness has sent its command, which it does only after binding itself. */
  readonly hasVouched: boolean;
}

/** The part of `failover_timeout` that is left for the eviction, the election and the promotion. */
export const takeoverMs = 1_500;

/** Consul ends a session after twice its TTL, and the lock delay follows. This stays below their sum. */
export function longLeaseMs(basicMs: number): number {
  return Math.round(basicMs * 2.7);
}

/** `failoverTimeout` is in seconds; null = not set, and the result then exceeds the basic lease. */
export function shortLeaseMs(basicMs: number, failoverTimeout: number | null): number {
  return failoverTimeout === null ? Math.round(basicMs * 1.25) : failoverTimeout * 1_000 - takeoverMs;
}

export function beatEveryMs({ shortMs, longMs }: LeaseTerms): number {
  return Math.min(shortMs, longMs) / 8;
}

export function endOf({ fromMs, forMs }: Grant): number {
  return fromMs + forMs;
}
