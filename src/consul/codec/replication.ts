import type { MemberExtras } from '../../domain/cluster.ts';
import type { Vote } from '../../domain/lead.ts';
import type { CommitRole } from '../../domain/service.ts';
import {
  type Complain,
  countField,
  flagField,
  type JsonObject,
  lsnField,
  objectField,
  readLsn,
  readMap,
  textField,
  timelineField,
} from './reading.ts';
import { lsnToJson, mapToJson } from './writing.ts';

const knownRoles: readonly CommitRole[] = ['sync', 'quorum', 'async'];

type ReplicationExtras = Pick<
  MemberExtras,
  'knowsQuorum' | 'dataId' | 'vote' | 'silentStandbys' | 'laggingStandbys' | 'commitRoles' | 'hasNoSpareStandby'
>;

/** The fields of a member key's `slotkeeper` object for synchronous and silent standbys. */
export function readReplicationExtras(object: JsonObject, complain: Complain): ReplicationExtras {
  const place = 'slotkeeper';
  const vote = readVote(objectField(object, 'vote', complain, place), complain);
  const dataId = textField(object, 'data_id', complain, place);
  const bytesIn = (field: string): ReadonlyMap<string, bigint> =>
    readMap(objectField(object, field, complain, place), `${place}.${field}`, (bytes, _name, at) =>
      readLsn(bytes, complain, at),
    );
  const [silentStandbys, laggingStandbys] = [bytesIn('silent_standbys'), bytesIn('lagging_standbys')];
  const roles = objectField(object, 'commit_roles', complain, place);
  // A role that a later version adds counts as unknown.
  const commitRoles = readMap(
    roles,
    `${place}.commit_roles`,
    (role) => knownRoles.find((known) => known === role) ?? null,
  );
  return {
    ...(commitRoles.size === 0 ? {} : { commitRoles }),
    ...(flagField(object, 'no_spare_standby', complain, place) === true ? { hasNoSpareStandby: true } : {}),
    ...(flagField(object, 'knows_quorum', complain, place) === true ? { knowsQuorum: true } : {}),
    ...(dataId === null ? {} : { dataId }),
    ...(vote === null ? {} : { vote }),
    ...(silentStandbys.size === 0 ? {} : { silentStandbys }),
    ...(laggingStandbys.size === 0 ? {} : { laggingStandbys }),
  };
}

export function replicationExtrasToJson(extras: ReplicationExtras): JsonObject {
  const { knowsQuorum, dataId, vote, silentStandbys, laggingStandbys, commitRoles, hasNoSpareStandby } = extras;
  return {
    commit_roles: commitRoles === undefined ? null : mapToJson(commitRoles, (role) => role),
    no_spare_standby: hasNoSpareStandby ?? null,
    data_id: dataId ?? null,
    knows_quorum: knowsQuorum ?? null,
    vote: vote === undefined ? null : { term: vote.term, timeline: vote.timeline, position: lsnToJson(vote.position) },
    silent_standbys: silentStandbys === undefined ? null : mapToJson(silentStandbys, lsnToJson),
    lagging_standbys: laggingStandbys === undefined ? null : mapToJson(laggingStandbys, lsnToJson),
  };
}

function readVote(object: JsonObject | null, complain: Complain): Vote | null {
  if (object === null) return null;
  const place = 'slotkeeper.vote';
  const term = countField(object, 'term', [0, Number.MAX_SAFE_INTEGER], complain, place);
  const timeline = timelineField(object, 'timeline', complain, place);
  const position = lsnField(object, 'position', complain, place);
  return term === null || timeline === null || position === null ? null : { term, timeline, position };
}
