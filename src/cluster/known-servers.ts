// What is known about each server, as the input of the ranking.

import { onceForEach } from '../base/once.ts';
import { type ClusterKeys, leaderName, type Member } from '../domain/cluster.ts';
import type { WalEnd } from '../domain/lead.ts';
import { type Lsn, maxLsn } from '../domain/lsn.ts';
import { sentenceOf } from '../domain/reason.ts';
import { type Heard, heardKinds, type ServerAnswer, type StoppedData } from '../domain/server-evidence.ts';
import type { Role } from '../domain/server.ts';
import { isTaggedOut } from './candidates.ts';
import { configIn } from './config.ts';
import { favouredSites } from './election.ts';
import { hasLastCopy } from './last-copies.ts';
import { asManaged } from './managed-data.ts';
import { furthestInKey } from './member-position.ts';
import { lastLeaderIn, primariesIn, promotesItself } from './members.ts';
import { type KnownServer, rank, type Ranking } from './ranking.ts';
import { missingMembersIn } from './roster.ts';
import { isHarmless } from './slot-outlook.ts';
import { slotsToKeep, unreadySlotsOf } from './slot-risk.ts';
import { lastSlotsOf } from './slot-table.ts';
import { provenPrimaries } from './split.ts';
import { standbysIn } from './standby-outlook.ts';
import { positionInFailover } from './standby-position.ts';
import { mayLackCommits } from './sync.ts';

/** What a command has just found by asking the servers itself, by name. It overrides the keys, which outlive a host. */
export type Asked = ReadonlyMap<string, AskedServer>;

export type AskedServer = ServerAnswer | { readonly kind: 'wal' };

/** The name of an upstream whose address is not known. */
const unnamedUpstream = 'the upstream server';

/** With these problems a server cannot serve a consumer, although it may have the slot. */
const consumerProblemCodes: ReadonlySet<string> = new Set([
  'consumer_not_admitted',
  'output_plugin_missing',
  'output_plugin_refused',
  'wal_level',
]);

/** The ranking by the keys alone. */
export const rankingIn = onceForEach((keys: ClusterKeys): Ranking => rankingOf(keys, serversIn(keys)));

export function rankingOf(keys: ClusterKeys, servers: readonly KnownServer[]): Ranking {
  return rank(servers, { leader: leaderName(keys), hasLease: keys.terms !== null, sites: favouredSites(keys) });
}

/** Every server that the keys name, or that has been heard or asked, except the members that are known to have no data. */
export function serversIn(keys: ClusterKeys, asked: Asked | null = null): readonly KnownServer[] {
  return asked === null ? serversByKeys(keys) : serversByAnswers(keys, asked);
}

function serversByKeys(keys: ClusterKeys): readonly KnownServer[] {
  const heard = heardByAgents(keys);
  return namedServers(keys, heard.keys()).flatMap((server) => {
    if (isPromotedUnreported(keys, server.name)) return withHeard(server, 'wal');
    const member = liveMember(keys, server.name);
    if (member === null) return withHeard(server, heard.get(server.name));
    return asReported(keys, server, member) ?? [];
  });
}

function serversByAnswers(keys: ClusterKeys, asked: Asked): readonly KnownServer[] {
  return namedServers(keys, asked.keys()).flatMap((server) => {
    const member = liveMember(keys, server.name);
    const reported = member === null ? server : asReported(keys, server, member);
    const known = withAnswer(keys, reported ?? server, asked.get(server.name));
    const hasNoData = reported === null && known.state !== 'running';
    return hasNoData ? [] : known;
  });
}

/** The members and these other servers, with nothing known but their names. */
function namedServers(keys: ClusterKeys, others: Iterable<string>): readonly KnownServer[] {
  const members = memberNamesIn(keys);
  const names = new Set([...members, ...others]);
  return [...names].map((name) => unknownServer(name, members.has(name)));
}

/** What a member's agent reports; null = it has no session, or its key is unreadable. */
function liveMember(keys: ClusterKeys, name: string): Member | null {
  const key = keys.members.get(name);
  return key?.session == null ? null : key.value;
}

function liveMembers(keys: ClusterKeys): readonly Member[] {
  return [...keys.members.keys()].flatMap((name) => liveMember(keys, name) ?? []);
}

/** Only without a leader does it matter what others hear. A standby cluster's streams come from another cluster's primary. */
function isPrimarySought(keys: ClusterKeys): boolean {
  const isStandbyCluster = configIn(keys)?.lead.standbyCluster != null;
  return leaderName(keys) === null && !isStandbyCluster;
}

/**
 * The key of a killed agent stays until its session ends. It is outdated if it shows a standby without a stream, from which
 * another standby receives a later timeline.
 */
function isPromotedUnreported(keys: ClusterKeys, name: string): boolean {
  if (!isPrimarySought(keys)) return false;
  const member = keys.members.get(name)?.value;
  if (member?.role !== 'replica' || isStreaming(member)) return false;
  const { timeline } = member;
  if (timeline === null) return false;
  const followers = liveMembers(keys).filter((other) => isStreaming(other) && other.extras?.upstream === name);
  return followers.some((follower) => (follower.timeline ?? 0) > timeline);
}

function isStreaming({ replicationState }: Member): boolean {
  return replicationState === 'streaming';
}

function memberNamesIn(keys: ClusterKeys): ReadonlySet<string> {
  const names = new Set([...keys.members.keys(), ...missingMembersIn(keys).map(({ name }) => name)]);
  const last = lastLeaderIn(keys);
  if (last !== null) names.add(last);
  return names;
}

function unknownServer(name: string, isMember: boolean): KnownServer {
  return {
    name,
    isMember,
    hasAgent: false,
    state: 'unknown',
    shownBy: null,
    role: null,
    timeline: null,
    end: null,
    isSuperseded: false,
    obstacle: 'its agent is not running',
    mayLackCommits: false,
    slotRisk: 0,
    consumerProblems: [],
    site: null,
    bid: { priority: 1 },
  };
}

/** The strongest evidence that any agent has of each server. It is used for those that have no report of their own. */
function heardByAgents(keys: ClusterKeys): ReadonlyMap<string, Heard> {
  const heard = new Map<string, Heard>();
  if (!isPrimarySought(keys)) return heard;
  for (const member of liveMembers(keys)) {
    for (const [name, kind] of member.extras?.heard ?? uncheckedStream(keys, member)) {
      const known = heard.get(name) ?? 'none';
      const isAsStrong = heardKinds.indexOf(kind) <= heardKinds.indexOf(known);
      if (isAsStrong) heard.set(name, kind);
    }
  }
  return heard;
}

/** A receiver keeps reporting a stream from a dead host. So a stream counts only until its agent has asked the server. */
function uncheckedStream(keys: ClusterKeys, standby: Member): ReadonlyMap<string, Heard> {
  if (!isStreaming(standby)) return new Map();
  const sender = standby.extras?.upstream ?? presumedUpstream(keys);
  return new Map([[sender, 'wal']]);
}

/** A stream from no known member is taken to come from the last leader, unless that has an agent to report on it. */
function presumedUpstream(keys: ClusterKeys): string {
  const last = lastLeaderIn(keys);
  return last === null || hasAgent(keys, last) ? unnamedUpstream : last;
}

function hasAgent(keys: ClusterKeys, name: string): boolean {
  return keys.members.get(name)?.session != null;
}

function withHeard(server: KnownServer, heard: Heard | undefined): KnownServer {
  switch (heard) {
    case 'primary':
    case 'standby':
      return { ...server, state: 'running', shownBy: 'answer', role: heard };
    case 'wal':
      return { ...server, state: 'running', shownBy: 'stream', role: 'primary' };
    case 'error':
      return { ...server, state: 'running', shownBy: 'answer', role: null };
    case 'none':
    case undefined:
      return server;
  }
}

function withAnswer(keys: ClusterKeys, server: KnownServer, answer: AskedServer | undefined): KnownServer {
  const isReportedStandby = server.role === 'standby';
  if (answer?.kind === 'standby') {
    const timeline = server.timeline ?? publishedTimeline(keys) ?? 1;
    const end = { timeline, position: answer.position };
    const obstacle = isReportedStandby && server.state === 'running' ? server.obstacle : null;
    const slotRisk = server.hasAgent ? server.slotRisk : slotsToKeep(keys.status?.value).length;
    return { ...withHeard(server, 'standby'), timeline, end, obstacle, slotRisk };
  }
  if (answer?.kind === 'primary') return withHeard(server, 'primary');
  if (isReportedStandby) return withReportedPosition(keys, server);
  if (answer?.kind === 'error' || answer?.kind === 'wal') return withHeard(server, answer.kind);
  if (server.state !== 'running') return server;
  return { ...server, state: 'unknown', shownBy: null, obstacle: 'it does not answer' };
}

/** A stream from a leader that may be dead proves nothing about a standby's position. */
function withReportedPosition(keys: ClusterKeys, server: KnownServer): KnownServer {
  const member = keys.members.get(server.name)?.value;
  if (member == null || server.state !== 'running') return server;
  return { ...server, end: endAt(server.timeline, furthestInKey(member)) };
}

/** A member by its own key; null = it has no data. */
function asReported(keys: ClusterKeys, unknown: KnownServer, member: Member): KnownServer | null {
  const { name } = unknown;
  const replay = (member.extras?.bid ?? member.extras?.candidacy)?.replay;
  const server: KnownServer = {
    ...unknown,
    hasAgent: true,
    timeline: member.timeline,
    obstacle: `its server is not running (${member.state})`,
    mayLackCommits: mayLackCommits(keys, configIn(keys), name) !== null,
    consumerProblems: member.extras?.problems.filter((code) => consumerProblemCodes.has(code)) ?? [],
    site: member.site,
    bid: { priority: member.tags.failoverPriority, ...(replay === undefined ? {} : { replay }) },
  };
  if (member.state === 'stopped' && !promotesItself(keys)) return asStopped(keys, server, member);
  if (isReportedPrimary(keys, name, member)) return asPrimary(keys, server, member);
  if (promotesItself(keys)) return asManaged(keys, server, member);
  if (member.role === 'replica' && member.state === 'running') return asStandby(keys, server, member);
  // A new agent does not know the role of a server that does not answer.
  const mayBePrimary = member.role === 'uninitialized' && name === lastLeaderIn(keys);
  if (mayBePrimary) return { ...server, state: 'running', shownBy: 'agent' };
  return { ...server, role: member.role === 'replica' ? 'standby' : null };
}

/** A primary that starts, hangs or has not finished its shutdown still runs. */
function isReportedPrimary(keys: ClusterKeys, name: string, { role, state }: Member): boolean {
  if (name === leaderName(keys)) return true;
  return role === 'primary' && (state === 'running' || !promotesItself(keys));
}

function asPrimary(keys: ClusterKeys, server: KnownServer, member: Member): KnownServer {
  const running = primariesIn(keys);
  const isOutrun = running.includes(server.name) && !provenPrimaries(keys, running, null).includes(server.name);
  if (isOutrun) return { ...server, role: 'primary', isSuperseded: true, obstacle: 'another member was promoted' };
  const isSuperseded = member.extras?.problems.includes('older_timeline') === true;
  return { ...server, state: 'running', shownBy: 'agent', role: 'primary', isSuperseded };
}

function asStandby(keys: ClusterKeys, server: KnownServer, member: Member): KnownServer {
  const { name } = server;
  const { unfit = null, slots = [] } = standbysIn(keys).find((standby) => standby.member === name) ?? {};
  const problems = member.extras?.problems ?? [];
  const position = leaderName(keys) === null ? furthestInKey(member) : positionInFailover(keys, name, member);
  const atRisk = new Set([
    ...unreadySlotsOf(keys, { ...member, slots: lastSlotsOf(keys, member) ?? member.slots }),
    ...slots.filter((slot) => !isHarmless(slot)).map(({ slot }) => slot),
    ...lostSlotsIn(keys).filter((slot) => !hasLastCopy(keys, member, slot)),
  ]);
  return {
    ...server,
    state: 'running',
    shownBy: 'agent',
    role: 'standby',
    end: endAt(member.timeline, position),
    isSuperseded: problems.includes('diverged') || problems.includes('system_identifier'),
    obstacle: unfit === null ? null : sentenceOf(unfit),
    slotRisk: riskOf(keys, member, atRisk.size),
  };
}

/** A copy that is not ready may work, so it counts half as much as no copy. */
function riskOf(keys: ClusterKeys, { extras }: Member, slotsAtRisk: number): number {
  const absent = leaderName(keys) === null ? extras?.absentSlots : undefined;
  return absent === undefined ? slotsAtRisk : (slotsAtRisk + absent) / 2;
}

/** A server that no agent starts; null = it has no data. */
function asStopped(keys: ClusterKeys, server: KnownServer, member: Member): KnownServer | null {
  const reading = member.extras?.stoppedData;
  if (reading?.role === null) return null;
  const data = reading ?? lastReportedData(keys, server.name, member);
  const { role, timeline } = data;
  const end = timeline === null || data.end === null ? null : { timeline, position: data.end };
  const unknownSlots = role === 'primary' ? [] : slotsToKeep(keys.status?.value);
  const slotRisk = unknownSlots.length + lostSlotsIn(keys).length;
  const stopped: KnownServer = { ...server, state: 'stopped', role, timeline, end, slotRisk };
  if (isOfAnotherCluster(keys, data))
    return { ...stopped, end: null, isSuperseded: true, obstacle: 'it belongs to another cluster' };
  if (role === 'primary' && isOfFormerTenure(keys, server.name, timeline))
    return { ...stopped, isSuperseded: true, obstacle: 'the cluster has continued without its data' };
  if (role === 'standby' && isTaggedOut(member.tags)) return { ...stopped, obstacle: 'it is tagged nofailover' };
  return end === null ? stopped : { ...stopped, obstacle: null };
}

/** Without a reading of its data, only a primary's last positions are worth a start. */
function lastReportedData(keys: ClusterKeys, name: string, member: Member): StoppedData {
  const role = lastRoleOf(member);
  const end = role === 'primary' ? lastPositionOf(keys, name, member) : null;
  return { role, systemIdentifier: null, timeline: member.timeline, end };
}

/** The key `initialize` has the cluster's system identifier. It is empty during a bootstrap. */
function isOfAnotherCluster(keys: ClusterKeys, { systemIdentifier }: StoppedData): boolean {
  const ofCluster = keys.initialize?.value ?? '';
  if (ofCluster === '' || systemIdentifier === null) return false;
  return systemIdentifier !== ofCluster;
}

function lastRoleOf({ role }: Member): Role | null {
  if (role === 'uninitialized') return null;
  return role === 'primary' || role === 'demoted' ? 'primary' : 'standby';
}

function lastPositionOf(keys: ClusterKeys, name: string, { xlogLocation }: Member): Lsn | null {
  const published = name === lastLeaderIn(keys) ? keys.status?.value?.optime : undefined;
  if (xlogLocation === null || published === undefined) return xlogLocation;
  return maxLsn(xlogLocation, published);
}

/** Whether another leader has served since a primary wrote this timeline. */
function isOfFormerTenure(keys: ClusterKeys, name: string, timeline: number | null): boolean {
  const published = publishedTimeline(keys);
  if (timeline === null) return false;
  if (published !== null && timeline < published) return true;
  const hasLed = keys.leaderHistory?.value?.some((tenure) => tenure.leader === name && tenure.timeline === timeline);
  return hasLed === true && name !== lastLeaderIn(keys);
}

function publishedTimeline({ status }: ClusterKeys): number | null {
  return status?.value?.extras?.timeline ?? null;
}

function lostSlotsIn({ status }: ClusterKeys): readonly string[] {
  return [...(status?.value?.extras?.lost.keys() ?? [])];
}

function endAt(timeline: number | null, position: Lsn): WalEnd {
  return { timeline: timeline ?? 1, position };
}
