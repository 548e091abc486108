import { Observable } from 'rxjs';
import { backoffMs, type BackoffPolicy } from '../../base/backoff.ts';
import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { type DecodeConfig, type Decoded, decodeKeys, sameContent } from '../../consul/codec.ts';
import type { ScopeKeys } from '../../consul/keys.ts';
import type { ConsulPort, PrefixRead } from '../../consul/port.ts';
import { answerWithin, pause } from '../../manage/watch/timeout.ts';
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

type Emit = (observation: Observation) => void;

/**
 * Everything below the scope's prefix, followed with one blocking read at a time: `keys` when something is new,
 * `consul_contact` when Consul answered and nothing is, `consul_trouble` when it did not answer. Never completes and
 * never errors, whatever Consul does; the request in flight is aborted when the subscriber leaves.
 */
export function watchPrefix(watch: PrefixWatch): Observable<Observation> {
  return new Observable((subscriber) => {
    const stop = new AbortController();
    const held = heldRead(watch, stop.signal);
    follow(watch, held, (observation) => subscriber.next(observation), stop.signal).catch((bug: unknown) =>
      subscriber.error(bug),
    );
    const doubts = watch.doubt$.subscribe({ next: () => held.renew(), error: (bug: unknown) => subscriber.error(bug) });
    doubts.add(
      watch.recovered$?.subscribe({ next: () => held.restart(), error: (bug: unknown) => subscriber.error(bug) }),
    );
    return () => {
      doubts.unsubscribe();
      stop.abort();
    };
  });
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

async function follow(watch: PrefixWatch, held: HeldRead, emit: Emit, stop: AbortSignal): Promise<void> {
  const { clock, random, overdueMs, waitMs = usualWaitMs } = watch;
  let index = 0;
  let failures = 0;
  /** Wake-ups in a row that brought nothing. */
  let empty = 0;
  let shown: Decoded | null = null;
  for (;;) {
    const renewal = held.begin();
    const askedAtMs = clock.monotonicMs();
    const overdue =
      index === 0 || overdueMs === undefined
        ? null
        : clock.scheduler.schedule(() => held.renew(), waitMs + waitMs / 16 + overdueMs);
    const answer = await ask(watch, index, renewal);
    overdue?.unsubscribe();
    if (stop.aborted) return;
    if (answer.kind === 'trouble' && renewal.aborted) {
      // If Consul has lost its data, it would hold a read with the old index again.
      index = 0;
      continue;
    }
    const learnt = { atMs: clock.monotonicMs(), wallMs: clock.wallMs() };
    if (answer.kind === 'trouble') {
      failures += 1;
      // Consul may come back without its data, and an index higher than its own would block for the whole wait.
      index = 0;
      emit({ ...learnt, kind: 'consul_trouble', why: answer.why });
      await pause(clock, backoffMs(backoff, failures, random()), stop, held.recovery());
      continue;
    }
    failures = 0;
    const { read } = answer;
    const news: Decoded | null = read.index > index || index === 0 ? newsIn(watch, read, shown) : null;
    if (news === null) emit({ ...learnt, kind: 'consul_contact' });
    else {
      shown = news;
      emit({ ...learnt, kind: 'keys', keys: news.keys });
    }
    // When a snapshot is restored, Consul ends a held read, and returns the keys from before. The next read would be
    // held until somebody writes.
    const isGivenUp = index > 0 && read.index === index && learnt.atMs - askedAtMs < waitMs;
    empty = news === null && (read.index > index || isGivenUp) ? empty + 1 : 0;
    // The index is lower than before: Consul was restored or restarted, so what we know may be wrong. Start again.
    index = read.index < index || isGivenUp ? 0 : read.index;
    const pauseMs = Math.min(longestPauseMs, shortestPauseMs * 2 ** empty) + pauseJitterMs * random();
    if (news === null || watch.isUrgent?.() !== true) await pause(clock, pauseMs, stop);
  }
}

type Answer = { readonly kind: 'read'; readonly read: PrefixRead } | { readonly kind: 'trouble'; readonly why: string };

async function ask(
  { consul, keys, clock, waitMs = usualWaitMs }: PrefixWatch,
  index: number,
  renewal: AbortSignal,
): Promise<Answer> {
  // Without an index Consul answers at once; with one it adds up to a sixteenth to the wait.
  const limitMs = marginMs + (index === 0 ? 0 : waitMs + waitMs / 16);
  try {
    const read = await answerWithin(clock, limitMs, renewal, (signal) =>
      consul.readPrefix(keys.prefix, { index, waitMs, signal }),
    );
    return { kind: 'read', read };
  } catch (error) {
    return { kind: 'trouble', why: describeError(error) };
  }
}

/** The decoded read if it differs from the last one that was shown; null = it is the same. */
function newsIn({ keys, decodeConfig }: PrefixWatch, read: PrefixRead, shown: Decoded | null): Decoded | null {
  const decoded = decodeKeys(keys, read, decodeConfig, shown);
  return shown !== null && sameContent(shown, decoded) ? null : decoded;
}
