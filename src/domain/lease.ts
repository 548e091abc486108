// The extended lease: its terms in Consul, and its timings. `manage/plan/extended-lease.ts` describes the protocol.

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
  /** The identity of each witness (`witnessIdOf`). Null = the leader is an older agent, which knows them only by name. */
  readonly sessions: ReadonlyMap<string, string> | null;
  /**
   * The `ModifyIndex` of the configuration when the terms were written; 0 = none. Older agents need it: as leaders they stop
   * fencing as soon as they read a pause, so as witnesses they evict under no other version.
   */
  readonly configIndex: number;
}

/** An agent as a witness, in its member key. */
export interface WitnessReport {
  /** The first session of this run of the agent. A voucher binds one process, whichever session it has later. */
  readonly session: string;
  /** The term in which it has logged in to the leader's server, and so can vouch; 0 = none. */
  readonly term: number;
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

/** Terms that Consul may hold, and the time from which their short lease counts unless a heartbeat is newer. */
export interface BindingTerms {
  readonly terms: LeaseTerms;
  readonly vouchedAtMs: number;
}

/** Terms that the leader has read back. `index` is their version. Both times are taken before the event that they stand for. */
export interface ExtendedLease extends BindingTerms {
  readonly kind: 'extended';
  readonly term: number;
  readonly index: number;
  readonly beatAtMs: number;
}

/** The lease of this member as a leader. In any other term than the one named here, it is basic. */
export type OwnLease =
  /** `isUnfenced`: it has read back a record with `unfenced`. */
  | { readonly kind: 'basic'; readonly isUnfenced?: true }
  /** Writes over version `over` were sent from `sinceMs` on. Consul holds the former terms or one of the offers. */
  | {
      readonly kind: 'changing';
      readonly term: number;
      readonly over: number;
      readonly sinceMs: number;
      readonly former: ExtendedLease | null;
      readonly offers: readonly BindingTerms[];
      /** Whether Consul may hold a record under which a successor waits only for the session. */
      readonly mayBeBasic: boolean;
    }
  | ExtendedLease;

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
      /** Since when there was no heartbeat and no voucher from this member. */
      readonly silentSinceMs: number;
      /** When Consul last answered. */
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
  /** Whether this run of the agent was the last to hold its member key, so that no consent of another run stands there. */
  readonly isAnnounced: boolean;
  /** Null = this run has had no session yet. */
  readonly witness: WitnessReport | null;
  /** Null = no watchdog is in use. */
  readonly watchdog: WatchdogNeeds | null;
}

export const noLease: LeaseMemory = {
  own: { kind: 'basic' },
  seen: { kind: 'basic' },
  isAnnounced: false,
  witness: null,
  watchdog: null,
};

export type LeaseEvent =
  /** Consul accepted a heartbeat after `fromMs`, under the terms of version `index`. */
  | { readonly kind: 'beat'; readonly index: number; readonly fromMs: number }
  /** An agent vouched after `fromMs`. */
  | { readonly kind: 'voucher'; readonly signature: string; readonly fromMs: number }
  /** This member has logged in to the leader's server in this term. */
  | { readonly kind: 'logged_in'; readonly term: number }
  /** This member is about to vouch for the leader. */
  | { readonly kind: 'vouching' }
  /** The leader's heartbeat is overdue. */
  | { readonly kind: 'late' }
  /** The former leader's server has told its role, or its port is closed. Null = it rejects the login, and so keeps its role. */
  | { readonly kind: 'former_role'; readonly isPrimary: boolean | null }
  | { readonly kind: 'watchdog'; readonly needs: WatchdogNeeds | null };

/** A witness's connection to the leader's server. */
export interface WitnessConnection {
  readonly id: string;
  /** The witness's identity. Where the leader or the witness is an older agent, only the version of the terms. */
  readonly signature: string;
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

/** The terms that the leader has last read back, under which it sends heartbeats; null = the basic lease. */
export function confirmedLease(own: OwnLease): ExtendedLease | null {
  if (own.kind === 'basic') return null;
  return own.kind === 'changing' ? own.former : own;
}

/** How long an eviction is excluded; null = there can be none. */
export function evictionLimit(own: OwnLease): Grant | null {
  const beatAtMs = confirmedLease(own)?.beatAtMs ?? -Infinity;
  const limits = bindingTerms(own)
    .filter(({ terms }) => terms.witnesses.length > 0)
    .map(({ terms, vouchedAtMs }) => ({ fromMs: Math.max(beatAtMs, vouchedAtMs), forMs: terms.shortMs }));
  return limits.sort((a, b) => endOf(a) - endOf(b))[0] ?? null;
}

/**
 * How long the loss of the session brings no successor; null = only for the basic lease. Followers count from the heartbeat.
 * A member that does not know this protocol is held back by the session, so the renewal matters too.
 */
export function longGrant(own: OwnLease, renewedAtMs: number): Grant | null {
  const lengths = bindingTerms(own).map(({ terms }) => terms.longMs);
  if (own.kind === 'basic' || lengths.length === 0 || (own.kind === 'changing' && own.mayBeBasic)) return null;
  const beatAtMs = own.kind === 'extended' ? own.beatAtMs : (own.former?.beatAtMs ?? own.sinceMs);
  return { fromMs: Math.min(beatAtMs, renewedAtMs), forMs: Math.min(...lengths) };
}

/** All terms that Consul may hold. */
export function bindingTerms(own: OwnLease): readonly BindingTerms[] {
  if (own.kind !== 'changing') return own.kind === 'basic' ? [] : [own];
  return own.former === null ? own.offers : [own.former, ...own.offers];
}
