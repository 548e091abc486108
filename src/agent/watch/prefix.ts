// The blocking query: how every agent follows the cluster's keys.
//
// Apart from failsafe mode, agents learn of each other only through Consul. Each reads the whole prefix of its scope in one
// request, so the leader key, `status`, `history`, `config` and the members' keys are always of the same Raft index. The request
// carries the last index, and Consul holds it until there is a newer one. Polling would add its interval to every failover, and
// a query for each key would show states that never existed.
//
// Repeating the query with the index of the last answer is not enough (FACTS 5):
//
// - An answer need not be news. Its index may be the same, or its contents equal. That is contact, which ends a back-off but
//   causes no new plan.
// - The index can go back, when Consul is restored or replaced. A query with too high an index is held until its timeout, so
//   after any trouble, and after a lower index, the next one starts from 0.
// - A query for an empty prefix wakes on every write anywhere in Consul. The pause after an answer grows while answers bring
//   nothing.
// - A held query looks the same as a dead connection. It is sent again when the agent has reason to doubt its keys, and when
//   Consul answers another request after trouble.
// - An error is an observation like any other. A watch that ended would leave the agent acting on old keys.
//
// `stepAfter`, `pauseAfter` and `heldRead` have these rules, and `expand` feeds each step into the next query.

import {
  concatMap,
  defer,
  EMPTY,
  expand,
  filter,
  finalize,
  from,
  ignoreElements,
  map,
  merge,
  type Observable,
  of,
  tap,
} from 'rxjs';
import { backoffMs, type BackoffPolicy } from '../../base/backoff.ts';
import { type Clock, momentOf } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { pause } from '../../base/waiting.ts';
import { type DecodeConfig, type Decoded, decodeKeys, sameContent } from '../../consul/codec.ts';
import type { ScopeKeys } from '../../consul/keys.ts';
import type { ConsulPort, PrefixRead } from '../../consul/port.ts';
import { answerWithin } from '../../consul/waiting.ts';
import type { Observation } from '../../turn/observation.ts';

export interface PrefixWatch {
  readonly consul: Pick<ConsulPort, 'readPrefix'>;
  readonly keys: ScopeKeys;
  readonly decodeConfig: DecodeConfig;
  readonly clock: Clock;
  /** A number in [0, 1): spreads the calls of many agents. */
  readonly random: () => number;
  /** Emits when the last keys seem to be out of date. A read that Consul has held for a while is then sent again. */
  readonly doubt$: Observable<unknown>;
  /** How long Consul may hold a read while nothing is new; by default just below the time after which proxies cut it. */
  readonly waitMs?: number;
  /** Emits when Consul answers again after trouble. The read may be held by a server that is gone, so it is sent again. */
  readonly recovered$?: Observable<unknown>;
  /** A blocking read that is this late is sent again, and only a failure of that one is trouble. */
  readonly overdueMs?: number;
  /** Whether clients are waiting for the next change. A read that brought news is then followed by the next one at once. */
  readonly isUrgent?: () => boolean;
}

const usualWaitMs = 55_000;
/** On top of what Consul itself adds to the wait: the time for the answer to arrive. */
const marginMs = 10_000;
/** The pause between an answer and the next call, so that a burst of writes causes only one read. */
const shortestPauseMs = 5;
const pauseJitterMs = 15;
/** If nothing exists below the prefix, the read wakes up on every write anywhere in Consul. The pause then grows up to this. */
const longestPauseMs = 500;
/** A read that Consul has held for less than this is not sent again: news would already be on its way. */
const doubtfulAfterMs = 1_000;
const backoff: BackoffPolicy = { firstMs: 250, factor: 2, maxMs: 5_000 };

/** Where the watch stands after an answer. */
interface Step {
  /** The index for the next read, which Consul holds until there is a newer one; 0 = it answers at once. */
  readonly index: number;
  readonly failures: number;
  /** Wake-ups in a row that brought nothing. */
  readonly empty: number;
  /** The keys that were last emitted. */
  readonly shown: Decoded | null;
  /** Null = nothing was learnt, and the next read follows at once. */
  readonly learnt: Observation | null;
}

const start: Step = { index: 0, failures: 0, empty: 0, shown: null, learnt: null };

/**
 * Everything below the scope's prefix, followed with one blocking query at a time: `keys` when something is new,
 * `consul_contact` when Consul answered and nothing is, `consul_trouble` when it did not answer. Never completes and
 * never errors, whatever Consul does; the request in flight is aborted when the subscriber leaves.
 */
export function watchPrefix(watch: PrefixWatch): Observable<Observation> {
  return defer(() => {
    const stop = new AbortController();
    const held = heldRead(watch, stop.signal);
    const observations$ = of(start).pipe(
      expand((last) =>
        pauseAfter(watch, last, held, stop.signal).pipe(
          concatMap(() => query(watch, last.index, held)),
          map((answer) => stepAfter(watch, last, answer)),
        ),
      ),
      map(({ learnt }) => learnt),
      filter((learnt) => learnt !== null),
    );
    const resends$ = merge(
      watch.doubt$.pipe(tap(() => held.renew())),
      (watch.recovered$ ?? EMPTY).pipe(tap(() => held.restart())),
    );
    return merge(observations$, resends$.pipe(ignoreElements())).pipe(finalize(() => stop.abort()));
  });
}

function pauseAfter(watch: PrefixWatch, last: Step, held: HeldRead, stop: AbortSignal): Observable<unknown> {
  const { clock, random } = watch;
  if (last.learnt === null) return of(null);
  if (last.failures > 0) return from(pause(clock, backoffMs(backoff, last.failures, random()), stop, held.recovery()));
  const pauseMs = Math.min(longestPauseMs, shortestPauseMs * 2 ** last.empty) + pauseJitterMs * random();
  return last.learnt.kind === 'keys' && watch.isUrgent?.() === true ? of(null) : from(pause(clock, pauseMs, stop));
}

type Answer =
  | { readonly kind: 'read'; readonly read: PrefixRead; readonly askedAtMs: number }
  | { readonly kind: 'trouble'; readonly why: string }
  /** The read was aborted in order to send it again. */
  | { readonly kind: 'withdrawn' };

/** One blocking query. Never rejects. */
async function query(watch: PrefixWatch, index: number, held: HeldRead): Promise<Answer> {
  const { consul, keys, clock, overdueMs, waitMs = usualWaitMs } = watch;
  const [renewal, askedAtMs] = [held.begin(), clock.monotonicMs()];
  // Without an index Consul answers at once; with one it adds up to a sixteenth to the wait.
  const heldMs = index === 0 ? 0 : waitMs + waitMs / 16;
  const overdue =
    index === 0 || overdueMs === undefined ? null : clock.scheduler.schedule(() => held.renew(), heldMs + overdueMs);
  try {
    const read = await answerWithin(clock, marginMs + heldMs, renewal, (signal) =>
      consul.readPrefix(keys.prefix, { index, waitMs, signal }),
    );
    return { kind: 'read', read, askedAtMs };
  } catch (error) {
    return renewal.aborted ? { kind: 'withdrawn' } : { kind: 'trouble', why: describeError(error) };
  } finally {
    overdue?.unsubscribe();
  }
}

function stepAfter(watch: PrefixWatch, last: Step, answer: Answer): Step {
  const { clock, waitMs = usualWaitMs } = watch;
  // Consul may come back without its data, and would then hold a read with the old index for the whole wait.
  if (answer.kind === 'withdrawn') return { ...last, index: 0, learnt: null };
  const now = momentOf(clock);
  if (answer.kind === 'trouble') {
    const learnt: Observation = { ...now, kind: 'consul_trouble', why: answer.why };
    return { ...last, index: 0, failures: last.failures + 1, learnt };
  }
  const { read, askedAtMs } = answer;
  const isNewer = read.index > last.index;
  const news = isNewer || last.index === 0 ? newsIn(watch, read, last.shown) : null;
  // When a snapshot is restored, Consul ends a held read, and returns the keys from before. The next read would be
  // held until somebody writes.
  const isGivenUp = last.index > 0 && read.index === last.index && now.atMs - askedAtMs < waitMs;
  return {
    // The index is lower than before: Consul was restored or restarted, so what we know may be wrong. Start again.
    index: read.index < last.index || isGivenUp ? 0 : read.index,
    failures: 0,
    empty: news === null && (isNewer || isGivenUp) ? last.empty + 1 : 0,
    shown: news ?? last.shown,
    learnt: news === null ? { ...now, kind: 'consul_contact' } : { ...now, kind: 'keys', keys: news.keys },
  };
}

/** The read that Consul holds at the moment. */
interface HeldRead {
  /** For a new read. The signal is aborted when the read must be sent again, or is no longer needed. */
  begin(): AbortSignal;
  renew(): void;
  /** Like `renew`, for a read of any age. A replacement may finish, or a slow Consul would never be read. */
  restart(): void;
  /** Aborted by the next `restart`, which thus also ends a back-off. */
  recovery(): AbortSignal;
}

function heldRead({ clock }: PrefixWatch, stop: AbortSignal): HeldRead {
  let renewal = new AbortController();
  let sinceMs = -Infinity;
  let isReplacement = false;
  let recovery = new AbortController();
  stop.addEventListener('abort', () => renewal.abort(), { once: true });
  return {
    begin: () => {
      isReplacement = renewal.signal.aborted;
      renewal = new AbortController();
      sinceMs = clock.monotonicMs();
      // Nothing is sent after the subscriber has left.
      if (stop.aborted) renewal.abort();
      return renewal.signal;
    },
    renew: () => {
      if (clock.monotonicMs() - sinceMs >= doubtfulAfterMs) renewal.abort();
    },
    restart: () => {
      recovery.abort();
      if (!isReplacement) renewal.abort();
    },
    recovery: () => (recovery = new AbortController()).signal,
  };
}

/** The decoded read if it differs from the last one that was shown; null = it is the same. */
function newsIn({ keys, decodeConfig }: PrefixWatch, read: PrefixRead, shown: Decoded | null): Decoded | null {
  const decoded = decodeKeys(keys, read, decodeConfig, shown);
  return shown !== null && sameContent(shown, decoded) ? null : decoded;
}
