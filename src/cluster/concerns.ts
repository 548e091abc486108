import { inProse, shell, typed } from '../base/command.ts';
import { grouped } from '../base/grouped.ts';
import { listed } from '../base/listed.ts';
import { checkStateOf } from '../domain/check.ts';
import { leaderName, type ClusterKeys, type GateReport, type Key, type Member } from '../domain/cluster.ts';
import { formatLsn } from '../domain/lsn.ts';
import type { Problem } from '../domain/problem.ts';
import { slotNameFromMemberName } from '../domain/slot.ts';
import { writeMinute } from '../domain/timestamp.ts';
import { configIn } from './config.ts';
import { consumersIn, isNearInvalidation } from './consumers.ts';
import { failsafeLeaderIn } from './failsafe-leader.ts';
import { currentStatus } from './members.ts';
import { memberSlotIn } from './names.ts';
import { fixInRunbook } from './outlook-fixes.ts';
import { isRebuilding } from './progress.ts';
import { type MissingMember, missingMembersIn } from './roster.ts';
import { splitIn } from './split.ts';

/** Something that is wrong, as far as the keys in Consul show it. */
export interface Concern {
  /** Null = the cluster as a whole. */
  readonly member: string | null;
  /** Stable, for programs. */
  readonly subject: string;
  readonly state: Problem['severity'];
  readonly found: string;
  readonly fix: string | null;
  /** `subject` is the code of a problem that the member's agent reports. Only that agent has its text and severity. */
  readonly isReported?: true;
}

/** Everything that is wrong with the cluster, apart from what a failover would cost. */
export function concernsIn(keys: ClusterKeys): readonly Concern[] {
  const members = [...keys.members].sort(([a], [b]) => (a < b ? -1 : 1));
  return [
    ...unreadableKeys(keys),
    ...leaderConcerns(keys),
    ...abandonedLeader(keys),
    ...missingMembersIn(keys).map(missingConcern),
    ...slotConcerns(keys),
    ...consumerConcerns(keys),
    ...nameConcerns(keys),
    ...members.flatMap(([name, key]) => memberConcerns(keys, name, key)),
  ];
}

function ofCluster(subject: string, state: Concern['state'], found: string, fix: string | null = null): Concern {
  return { member: null, subject, state, found, fix };
}

function unreadableKeys(keys: ClusterKeys): readonly Concern[] {
  const { initialize, leader, status, history, slotHistory, terms, removals, roster, leaderHistory } = keys;
  return [initialize, leader, status, history, slotHistory, terms, removals, roster, leaderHistory].flatMap((key) =>
    key?.problem == null ? [] : [ofCluster('key', 'error', key.problem)],
  );
}

function leaderConcerns(keys: ClusterKeys): readonly Concern[] {
  const leader = leaderName(keys);
  const cutOff = failsafeLeaderIn(keys)?.name;
  const split = splitIn(keys);
  const concerns: Concern[] = [];
  if (cutOff !== undefined) {
    const found = `${cutOff} runs in failsafe mode, without the leader key`;
    concerns.push(ofCluster('leader', 'error', found, 'restore its connection to Consul'));
  } else if (leader === null) concerns.push(ofCluster('leader', 'error', 'no member holds the leader lock'));
  else if (currentStatus(keys) === null)
    concerns.push(ofCluster('status', 'error', `${leader} has not published its slots`));
  if (split === null) return concerns;
  const found = `more than one member reports a running primary: ${split.primaries.join(', ')}`;
  return [...concerns, ofCluster('primaries', 'error', found, split.fix)];
}

/** A dead leader's key still says `running` until its lease is over. Its standbys notice it sooner. */
function abandonedLeader(keys: ClusterKeys): readonly Concern[] {
  const leader = leaderName(keys);
  if (leader === null || keys.members.get(leader)?.value?.state !== 'running') return [];
  const standbys = [...keys.members.values()]
    .flatMap(({ value }) => value ?? [])
    .filter(({ state, tags, extras }) => state === 'running' && !tags.nostream && extras?.upstream === leader);
  if (standbys.length === 0 || standbys.some(({ replicationState }) => replicationState === 'streaming')) return [];
  const found = `no standby streams from the leader, ${leader}; it may be down or unreachable`;
  return [ofCluster('streams', 'warning', found, "check its host, and the standbys' logs")];
}

function missingConcern({ name, lastSeenWallMs }: MissingMember): Concern {
  const seen = lastSeenWallMs === null ? 'at an unknown time' : writeMinute(lastSeenWallMs);
  return {
    ...{ member: name, subject: 'missing', state: 'error', found: `its agent is not in Consul; last seen ${seen}` },
    fix: missingFix(name),
  };
}

export function missingFix(name: string): string {
  const forget = typed(shell`slotkeeper forget-member ${name}`);
  return `start the agent on ${inProse(name)}, or run ${forget} if the member was removed on purpose`;
}

function slotConcerns(keys: ClusterKeys): readonly Concern[] {
  const extras = currentStatus(keys)?.extras ?? null;
  if (extras === null) return [];
  const lost = [...extras.lost].map(([slot, { from, why }]) => {
    const found = `${slot}: its consumer cannot get the changes since ${formatLsn(from)} (${why})`;
    return ofCluster('lost slot', 'error', found, fixInRunbook('changes_lost'));
  });
  const isStandbyCluster = keys.members.get(leaderName(keys) ?? '')?.value?.role === 'standby_leader';
  const absent = [...(isStandbyCluster ? [] : (configIn(keys)?.slots ?? []))]
    .filter(([name, { type }]) => type === 'logical' && !extras.logical.has(name) && !extras.lost.has(name))
    .map(([name]) => name);
  const found = `declared but not created on the primary: ${listed(absent, 'and', 5)}`;
  const undone = absent.length === 0 ? [] : [ofCluster('declared slot', 'warning', found)];
  return [...lost, ...undone, ...gateConcerns(keys, extras.gate)];
}

function consumerConcerns(keys: ClusterKeys): readonly Concern[] {
  const slots = consumersIn(keys)
    .filter(isNearInvalidation)
    .map(({ slot }) => slot);
  const found = `max_slot_wal_keep_size will soon invalidate ${listed(slots, 'and', 5)}`;
  return slots.length === 0 ? [] : [ofCluster('consumer', 'error', found, fixInRunbook('consumer_behind'))];
}

/** It is no fault if a cascaded standby is left out: consumers never wait for it. */
function gateConcerns(keys: ClusterKeys, gate: GateReport | null): readonly Concern[] {
  if (gate === null) return [];
  if (gate.enforcedBy === null) {
    const fix = 'upgrade to PostgreSQL 17, or load pg_failover_slots on every member';
    return [ofCluster('gate', 'warning', 'the primary cannot make consumers wait for standbys', fix)];
  }
  const cascades = new Set(
    [...keys.members]
      .filter(([, { value }]) => ![null, leaderName(keys)].includes(value?.extras?.upstream ?? null))
      .map(([name]) => memberSlotIn(keys, name)),
  );
  const leftOut = [...gate.leftOut].filter(([slot]) => !cascades.has(slot)).map(([slot, why]) => `${slot} (${why})`);
  const fix = 'start these standbys, or check why they are behind';
  return leftOut.length === 0
    ? []
    : [ofCluster('gate', 'warning', `consumers do not wait for ${listed(leftOut)}`, fix)];
}

function nameConcerns({ members }: ClusterKeys): readonly Concern[] {
  const bySlot = grouped([...members.keys()].sort(), slotNameFromMemberName);
  return [...bySlot]
    .filter(([, names]) => names.length > 1)
    .map(([slot, names]) => {
      const found = `${listed(names)} have the same physical slot, ${slot}, so only one of them can stream at a time`;
      return ofCluster('member names', 'error', found, 'rename all but one of them');
    });
}

function memberConcerns(keys: ClusterKeys, name: string, { session, value, problem }: Key<Member>): readonly Concern[] {
  const concerns: Concern[] = [];
  const add = (subject: string, state: Concern['state'], found: string, fix: string | null = null): void => {
    concerns.push({ member: name, subject, state, found, fix });
  };
  if (problem !== null || value === null) add('key', 'error', problem ?? 'the key cannot be read');
  if (value === null) return concerns;
  const { extras, role, state, slots } = value;
  if (extras === null) {
    const fix = 'start slotkeeper there; until then its slots are not kept';
    add('agent', 'warning', 'no slotkeeper agent: another tool wrote its key', fix);
  } else if (session === null) add('agent', 'error', 'its Consul session has ended', 'start the agent there');
  if (state !== 'running' && !isRebuilding({ session, value }))
    add('server', 'error', `PostgreSQL is not running (${state})`, 'check its log');
  const shouldStream = state === 'running' && role === 'replica' && leaderName(keys) !== null && !value.tags.nostream;
  if (shouldStream && extras?.upstream === null) {
    const fix = 'check primary_conninfo there: it must name a member by the address in its member key';
    add('stream', 'warning', 'it is not known to stream from any member', fix);
  }
  for (const code of extras?.problems ?? [])
    concerns.push({ member: name, subject: code, state: 'error', found: code, fix: null, isReported: true });
  const { status, output } = checkStateOf([...slots.values()]);
  if (status !== 'passing')
    add('slots', status === 'critical' ? 'error' : 'warning', output.replaceAll('\n', '; '), '`slotkeeper slots`');
  return concerns;
}
