/** What a lifeline knows when it decides. Times on the machine's monotonic clock. */
export interface Situation {
  readonly nowMs: number;
  /** Null = nothing is guarded. */
  readonly guard: { readonly term: number; readonly deadlineMs: number } | null;
  /** The guard comes from the previous lifeline, whose server still ran when this one started. */
  readonly isFromFormerLifeline: boolean;
  /** The server was stopped under this guard: it may not write any more. */
  readonly isFenced: boolean;
  /** Null = the agent's pipe is open. */
  readonly agentGoneAtMs: number | null;
  readonly fastFailover: boolean;
  /** `starting` = something is about to start one; `alone` = one that no client reaches, as the recovery before pg_rewind. */
  readonly server: 'none' | 'starting' | 'alone' | 'standby' | 'primary';
  /** The server is known not to serve clients: it is starting, shutting down or suspended, or its data is gone. */
  readonly isServerUnwell: boolean;
  /** A newer lifeline is alive and guards the same data directory. */
  readonly hasNewerLifeline: boolean;
  readonly isDataRemoved: boolean;
  /** No key is left to be released in Consul. */
  readonly areKeysReturned: boolean;
}

export type Step =
  | { readonly kind: 'wait' }
  /** Stop the server and give the leader key back. */
  | { readonly kind: 'fence'; readonly why: string }
  /** Forget the guard. */
  | { readonly kind: 'drop' }
  | { readonly kind: 'end'; readonly why: string | null };

/** With `fastFailover`, a supervisor has this long to bring back the agent of a server that accepts no writes. */
const agentAbsenceMs = 2_000;
/** How long after the lease's end a start that began before the fence may still bring up a server. */
const afterglowMs = 2_000;
/** How long Consul is asked to take the keys back, once the lease is over: by then the session has ended by itself. */
const timeoutMs = 30_000;

/** What a lifeline does next (L1). */
export function nextStep(now: Situation): Step {
  const isAgentGone = now.agentGoneAtMs !== null;
  if (isAgentGone && now.hasNewerLifeline) return { kind: 'end', why: 'the lifeline of a newer agent has taken over' };
  if (now.guard === null) return isAgentGone ? { kind: 'end', why: null } : wait;
  if (now.isFenced) return whenFenced(now, now.guard.deadlineMs);
  if (now.nowMs >= now.guard.deadlineMs)
    return { kind: 'fence', why: `the lease of term ${now.guard.term} has expired` };
  if (now.agentGoneAtMs === null) return now.isFromFormerLifeline && now.server === 'none' ? { kind: 'drop' } : wait;
  if (now.server === 'none') return { kind: 'fence', why: 'the agent and the server have exited' };
  const isAbsent = now.nowMs - now.agentGoneAtMs >= agentAbsenceMs;
  // Stopping a working primary before its lease ends gains no safety, and its agent may still return.
  const isWorking = now.server === 'primary' && !now.isServerUnwell;
  return now.fastFailover && isAbsent && !isWorking
    ? { kind: 'fence', why: `the agent has been gone for ${agentAbsenceMs} ms, and the server accepts no writes` }
    : wait;
}

const wait: Step = { kind: 'wait' };

/** A start that was on its way when the server was stopped may bring up another one. */
function whenFenced(now: Situation, deadlineMs: number): Step {
  if (now.server === 'primary') return { kind: 'fence', why: 'a server was started after its lease had expired' };
  const overMs = now.nowMs - deadlineMs;
  const isDoneWithKeys = now.areKeysReturned || overMs >= timeoutMs;
  const isOver = overMs >= afterglowMs && isDoneWithKeys;
  if (now.agentGoneAtMs !== null) return isOver || now.isDataRemoved ? { kind: 'end', why: null } : wait;
  return now.isFromFormerLifeline && isOver ? { kind: 'drop' } : wait;
}
