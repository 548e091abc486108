// TTL clamping: getting a session from a Consul whose limits are unknown.
//
// The session's TTL follows from the cluster's `ttl` (`session-spec.ts`). Consul refuses one outside its own bounds, by default
// below 10 s. An agent that only retried would never have a session, and so no member key and no leader. The minimum is a
// setting of Consul's servers, and no endpoint reports it. It appears only in the text of the HTTP 500 that refuses a shorter
// TTL.
//
// So the agent asks for the configured TTL, reads the bounds from a refusal (`consul/failure.ts`), and at once asks again with
// the nearest allowed value. It remembers the bounds for later sessions. Everything that depends on the TTL then uses the
// session's own value and not the configured one. With `ha: manage` the lock delay grows with it, or a successor could take the
// key while the longer lease still runs. `clampedFrom` keeps the configured value for the report.

import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { type ConsulPort, type SessionSpec, TtlRefusedError } from '../../consul/port.ts';
import { createOnAllowedNode } from '../../consul/session-node.ts';
import { answerWithin } from '../../consul/waiting.ts';
import { anySite } from '../../domain/hints/site.ts';
import { leaseSeconds } from '../../domain/lead.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';

/** A session that Consul made for us. Times are monotonic milliseconds. */
export interface HeldSession {
  readonly id: string;
  /** The spec that it was made from. A changed spec needs another session. */
  readonly spec: SessionSpec;
  readonly ttlSeconds: number;
  readonly clampedFrom: number | null;
  /** The session's own node, if Consul's ACLs do not allow it: the session is then on the Consul agent's node. Null = none was refused. */
  readonly deniedNode: string | null;
  /** Taken before the request was sent, so that the lease here ends before Consul's. */
  readonly renewedAtMs: number;
}

/** The TTLs that Consul takes, as read from its last refusal. */
export interface TtlBounds {
  readonly minSeconds: number;
  readonly maxSeconds: number;
}

export interface Creation {
  /** The session, or why there is none. */
  readonly made: HeldSession | string;
  /** What is known of Consul's bounds now; null = it has never refused. */
  readonly bounds: TtlBounds | null;
}

/**
 * Creates a session. A TTL that Consul refuses is brought within the bounds that the refusal names and tried once more,
 * at once; a second refusal is an ordinary failure, so this never becomes a loop.
 */
export async function createSession(
  { consul, clock }: { readonly consul: Pick<ConsulPort, 'registerNode' | 'createSession'>; readonly clock: Clock },
  spec: SessionSpec,
  known: TtlBounds | null,
  limitMs: number,
  stop: AbortSignal,
): Promise<Creation> {
  let bounds = known;
  for (let attempt = 1; ; attempt += 1) {
    const ttlSeconds = clampTtl(spec.ttlSeconds, bounds);
    const renewedAtMs = clock.monotonicMs();
    try {
      const { id, deniedNode } = await createOnAllowedNode(
        {
          registerNode: (node) => answerWithin(clock, limitMs, stop, (signal) => consul.registerNode(node, signal)),
          createSession: (asked) => answerWithin(clock, limitMs, stop, (signal) => consul.createSession(asked, signal)),
        },
        { ...spec, ttlSeconds, lockDelaySeconds: lockDelay(spec, ttlSeconds) },
      );
      const clampedFrom = ttlSeconds === spec.ttlSeconds ? null : spec.ttlSeconds;
      return { made: { id, spec, ttlSeconds, clampedFrom, deniedNode, renewedAtMs }, bounds };
    } catch (error) {
      if (error instanceof TtlRefusedError) {
        bounds = { minSeconds: error.minSeconds, maxSeconds: error.maxSeconds };
        if (attempt === 1 && clampTtl(spec.ttlSeconds, bounds) !== ttlSeconds) continue;
      }
      return { made: describeError(error), bounds };
    }
  }
}

/** The lock delay must outlast the lease, even if Consul requires a longer TTL. */
function lockDelay(spec: SessionSpec, ttlSeconds: number): number {
  return spec.lockDelaySeconds === 0 ? 0 : leaseSeconds(Math.max(spec.lockDelaySeconds, ttlSeconds));
}

function clampTtl(ttlSeconds: number, bounds: TtlBounds | null): number {
  return bounds === null ? ttlSeconds : Math.min(bounds.maxSeconds, Math.max(bounds.minSeconds, ttlSeconds));
}

/** The problem of a session that ends when the Consul agent here leaves, as client agents do whenever they are stopped. */
export function nodeProblem({ deniedNode }: HeldSession): Problem {
  return {
    code: 'session_node',
    severity: 'warning',
    what:
      "Consul's ACLs do not allow a dedicated node for the session, so the session ends whenever the Consul agent on this host " +
      'is stopped and leaves its cluster',
    fix: hints.session_node(anySite, deniedNode ?? ''),
  };
}

/** The problem of a session whose TTL is not the one that was asked for. */
export function clampProblem(session: HeldSession): Problem {
  const wanted = session.clampedFrom ?? session.ttlSeconds;
  // A session that protects writes also has a lock delay, which is part of the configured ttl.
  const [share, times] = session.spec.lockDelaySeconds > 0 ? ['a third', 3] : ['half', 2];
  return {
    code: 'session_ttl',
    severity: 'warning',
    what:
      `Consul rejects a session TTL of ${wanted} s (${share} of the configured ttl): ` +
      `the session has ${session.ttlSeconds} s`,
    fix: hints.session_ttl(anySite, Math.ceil(session.ttlSeconds * times)),
  };
}
