import { type AlertKind, kindOfProblem } from '../domain/alert-kind.ts';
import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import type { Concern, Subject } from './concern.ts';
import { isUnpolledPrimary } from './failover-concerns.ts';
import { requestIn } from './handover.ts';
import { currentStatus, promotesItself } from './members.ts';

type KindOf = (concern: Concern, keys: ClusterKeys) => AlertKind;

/** A new subject does not compile without a row here. */
const subjectKinds: Readonly<Record<Subject, AlertKind | KindOf>> = {
  agent: 'transient',
  consumer: 'transient',
  'declared slot': 'transient',
  // A cluster that has never had a standby is not waiting for one to return.
  failover: ({ state }) => (state === 'warning' ? 'harm' : 'transient'),
  gate: 'transient',
  key: 'unchecked',
  keys: 'unchecked',
  lag: 'transient',
  // It is not critical while only the primary's agent is awaited.
  leader: ({ isCritical }) => (isCritical === true ? 'harm' : 'transient'),
  loss: 'loss',
  // An interrupted table synchronization usually starts again by itself.
  'lost slot': ({ isCritical }) => (isCritical === true ? 'loss' : 'transient'),
  'member names': 'transient',
  missing: 'transient',
  name: 'transient',
  pause: 'transient',
  primaries: 'harm',
  release: 'transient',
  server: ({ member }, keys) =>
    member === leaderName(keys) && !isUnpolledPrimary(keys, member) ? 'harm' : 'transient',
  slots: ({ state }) => (state === 'error' ? 'harm' : 'transient'),
  'slots at risk': 'transient',
  status: 'transient',
  stream: 'transient',
  // The first sign of a dead primary. A new leader, which has not published its slots, is still waiting for its standbys.
  streams: (_concern, keys) => (currentStatus(keys) === null ? 'transient' : 'harm'),
};

/** What a switchover has in common with a dead primary. */
const ofHandover: ReadonlySet<string> = new Set<Subject>(['leader', 'server', 'streams']);

/** The keys have no clock, so they cannot tell whether a scheduled switchover has begun. */
function isSwitchingOver(keys: ClusterKeys): boolean {
  const request = requestIn(keys);
  return request !== null && request.leader !== null && request.scheduledAt === null && promotesItself(keys);
}

export function kindOfConcern(concern: Concern, keys: ClusterKeys): AlertKind {
  if (concern.isReported === true) return kindOfProblem(concern.subject);
  if (ofHandover.has(concern.subject) && isSwitchingOver(keys)) return 'transient';
  const kind = subjectKinds[concern.subject as Subject];
  return typeof kind === 'function' ? kind(concern, keys) : kind;
}
