import { json, type Answer, type AnswerContext } from '../http/answer.ts';
import { memberStatus } from './member-status.ts';
import {
  hasTags,
  isAlive,
  isInQuorum,
  isInSyncKey,
  isPrimary,
  isReady,
  isReplica,
  isStandbyLeader,
  isSynchronous,
  no,
  runs,
  type HealthAnswer,
  yes,
} from './health-answers.ts';

/** A health check: 200 or 503 by what it finds, with the member's status as the body. */
export type HealthCheck = (moment: AnswerContext, query: URLSearchParams) => HealthAnswer;

/** Checks that look for standbys also take Patroni's tag filters; those that look for the leader do not. */
function tagged(check: HealthCheck): HealthCheck {
  return (moment, query) => {
    const standing = check(moment, query);
    return standing.kind === 'no' ? standing : hasTags(moment.turn.view.self, query);
  };
}

function either(first: HealthCheck, second: HealthCheck): HealthCheck {
  return (moment, query) => (first(moment, query).kind === 'yes' ? yes : second(moment, query));
}

const replica = tagged(isReplica);
const leader = either(isPrimary, isStandbyLeader);
/** A standby that clients may read from, and has every transaction that was acknowledged. */
const synchronous: HealthCheck = (moment, query) => {
  const standing = isSynchronous(moment);
  return standing.kind === 'no' ? standing : isReplica(moment, query);
};
/** A standby that is not synchronous. While it is not known which standbys are synchronous, none counts as asynchronous, as in Patroni. */
const asynchronous: HealthCheck = (moment, query) => {
  if (moment.turn.view.consul.contact.kind !== 'good')
    return no('Consul does not answer, so the synchronous standbys are unknown');
  return isInSyncKey(moment).kind === 'yes' ? no('this member is a synchronous standby') : isReplica(moment, query);
};
const quorum: HealthCheck = (moment, query) => {
  const standing = isInQuorum(moment);
  return standing.kind === 'no' ? standing : isReplica(moment, query);
};

/** Patroni's paths (`docs/rest_api` of Patroni 4), with every alias that its router takes. */
export const healthChecks: Readonly<Record<string, HealthCheck>> = {
  '/': isPrimary,
  '/primary': isPrimary,
  '/master': isPrimary,
  '/read-write': isPrimary,
  '/leader': leader,
  '/standby-leader': isStandbyLeader,
  '/standby_leader': isStandbyLeader,
  '/replica': replica,
  '/read-only': tagged(either(leader, isReplica)),
  '/sync': tagged(synchronous),
  '/synchronous': tagged(synchronous),
  '/quorum': tagged(quorum),
  '/async': tagged(asynchronous),
  '/asynchronous': tagged(asynchronous),
  '/read-only-sync': tagged(either(leader, synchronous)),
  '/read-only-synchronous': tagged(either(leader, synchronous)),
  '/read-only-quorum': tagged(either(leader, quorum)),
  '/health': tagged(runs),
};

/** Checks of the agent rather than of the server; Patroni answers them without a body. */
export const probes: Readonly<Record<string, HealthCheck>> = { '/liveness': isAlive, '/readiness': isReady };

export function answerHealth(check: HealthCheck, moment: AnswerContext, query: URLSearchParams): Answer {
  const standing = check(moment, query);
  const status = memberStatus(moment);
  return standing.kind === 'yes' ? json(200, status) : json(503, { ...status, reason: standing.why });
}

export function answerProbe(check: HealthCheck, moment: AnswerContext, query: URLSearchParams): Answer {
  const standing = check(moment, query);
  return standing.kind === 'yes' ? json(200, {}) : json(503, { reason: standing.why });
}
