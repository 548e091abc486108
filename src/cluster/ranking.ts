// The ranking: which server is to be the primary.
//
// `status`, the check, the page, `doctor`, `promote` and a manual `failover` only word or enforce this one answer. Advice that is
// derived from the agents' keys alone does harm, because a missing key shows a missing agent and says nothing about its server.
// So the input is what is known about each server (`known-servers.ts`), whoever has learned it.
//
// 1. A server that is shown to run, and is or may be a primary, is kept. Nothing is promoted or started beside it.
// 2. Otherwise the data that reaches furthest is chosen, which may be that of a stopped server.
// 3. Among equals, the member that keeps the slots and admits the consumers comes first.
//
// With `ha: manage` the agents elect the leader by their own rules. The ranking then only decides what an operator is told.

import type { Bid, WalEnd } from '../domain/lead.ts';
import { trailingZeroBytes } from '../domain/server-evidence.ts';
import type { Role } from '../domain/server.ts';
import { compareData, type FavouredSites, isPreferred } from './election.ts';

/** What shows that a server runs: its own agent, its answer to another host, or a standby's stream from it. */
export type Evidence = 'agent' | 'answer' | 'stream';

export interface KnownServer {
  /** The member's name, or the address of a standby's upstream that is no known member. */
  readonly name: string;
  readonly isMember: boolean;
  readonly hasAgent: boolean;
  /** A server that gives no sign of life is `unknown`. Only its agent can show that it is `stopped`. */
  readonly state: 'running' | 'stopped' | 'unknown';
  /** Null unless it is `running`. */
  readonly shownBy: Evidence | null;
  /** The role in which it runs, or would start; null = unknown. */
  readonly role: Role | null;
  readonly timeline: number | null;
  /** Where its WAL ends; null = unknown. */
  readonly end: WalEnd | null;
  /** The cluster has continued without this data. Its WAL may reach further, but using it would undo later writes. */
  readonly isSuperseded: boolean;
  /** Why it cannot become the primary; null = it can. */
  readonly obstacle: string | null;
  /** In synchronous mode, it is not promised to have every acknowledged commit. */
  readonly mayLackCommits: boolean;
  /** How many slots are not known to survive on it. Without a leader, a copy that is only not ready counts as half. */
  readonly slotRisk: number;
  /** The codes of its problems that would stop a consumer. */
  readonly consumerProblems: readonly string[];
  readonly site: string | null;
  /** What it has, or would have, in a bid for the leader key. */
  readonly bid: Pick<Bid, 'priority' | 'replay'>;
}

export type Answer =
  /** It runs as the primary or, if its role is unknown, it may. */
  | { readonly kind: 'keep'; readonly server: KnownServer }
  | { readonly kind: 'start'; readonly server: KnownServer }
  | { readonly kind: 'promote'; readonly server: KnownServer }
  /** Each of `rivals` may have commits that `server` lacks, and the reverse. Null = nothing favours one of them. */
  | { readonly kind: 'decide'; readonly server: KnownServer | null; readonly rivals: readonly KnownServer[] }
  /** No known data can become the primary. */
  | { readonly kind: 'none' };

export interface Ranking {
  readonly answer: Answer;
  /** The servers that do not run as a primary and have shown their data or can be started, the best first. */
  readonly order: readonly KnownServer[];
  /** The members that have not shown their data, and may have more; sorted by name. */
  readonly unheard: readonly KnownServer[];
}

/** What the keys say besides the servers. */
export interface Circumstances {
  /** The holder of the leader key. */
  readonly leader: string | null;
  /** A lease decides who may write (`ha: manage`). */
  readonly hasLease: boolean;
  readonly sites: FavouredSites;
}

export function rank(servers: readonly KnownServer[], circumstances: Circumstances): Ranking {
  const primaries = runningPrimaries(servers);
  const others = servers.filter((server) => !mayRunAsPrimary(server));
  const order = others.filter(isRanked).sort(byMerit(circumstances.sites));
  const unheard = others.filter(isUnheard).sort(byName);
  return { answer: answerFor(primaries, order, circumstances), order, unheard };
}

/** The best standby that runs and can be promoted; null = none. */
export function bestStandby({ order }: Ranking): KnownServer | null {
  return order.find(({ state, obstacle }) => state === 'running' && obstacle === null) ?? null;
}

/** A server that is shown to run, and is or may be a primary; null = none is. */
export function runningPrimaryOf(answer: Answer): KnownServer | null {
  if (answer.kind === 'keep') return answer.server;
  return answer.kind === 'decide' ? (answer.rivals.find(mayRunAsPrimary) ?? null) : null;
}

function mayRunAsPrimary({ state, role }: KnownServer): boolean {
  return state === 'running' && role !== 'standby';
}

/** One server can be known by several addresses, and an error does not show a role. So only the best evidence counts. */
function runningPrimaries(servers: readonly KnownServer[]): readonly KnownServer[] {
  const possible = servers.filter(mayRunAsPrimary).sort(byName);
  const certain = possible.filter(({ role }) => role === 'primary');
  const members = certain.filter(({ isMember }) => isMember);
  if (members.length > 0) return members;
  if (certain.length > 0) return certain.slice(0, 1);
  const member = possible.find(({ isMember }) => isMember);
  return member === undefined ? possible.slice(0, 1) : [member];
}

function isRanked({ end, hasAgent, role }: KnownServer): boolean {
  return end !== null || (hasAgent && role !== null);
}

function isUnheard({ end, isMember, isSuperseded, obstacle }: KnownServer): boolean {
  return isMember && end === null && obstacle !== null && !isSuperseded;
}

function answerFor(
  primaries: readonly KnownServer[],
  order: readonly KnownServer[],
  circumstances: Circumstances,
): Answer {
  const [primary] = primaries;
  if (primary === undefined) return withoutPrimary(order);
  if (primaries.length > 1) {
    const kept = keptAmong(primaries, circumstances);
    return { kind: 'decide', server: kept, rivals: primaries.filter((other) => other !== kept) };
  }
  if (primary.isSuperseded) return { kind: 'decide', server: bestUsable(order), rivals: [primary] };
  return { kind: 'keep', server: primary };
}

function bestUsable(order: readonly KnownServer[]): KnownServer | null {
  return order.find(({ obstacle }) => obstacle === null) ?? null;
}

/**
 * Of several running primaries, the one that was promoted last has the latest timeline. Without that evidence the holder of the
 * leader key stays, because clients that find the primary through Consul write there. With a lease the holder always stays: its
 * agent would start it again, and rewind the other.
 */
export function keptAmong<Server extends Pick<KnownServer, 'name' | 'timeline'>>(
  primaries: readonly Server[],
  { leader, hasLease }: Pick<Circumstances, 'leader' | 'hasLease'>,
): Server | null {
  const holder = primaries.find(({ name }) => name === leader) ?? null;
  return hasLease ? holder : (latestAmong(primaries) ?? holder);
}

/** The server whose timeline is known to be later than all the others'; null = none. */
export function latestAmong<Server extends Pick<KnownServer, 'timeline'>>(servers: readonly Server[]): Server | null {
  const isLater = (one: Server, other: Server): boolean =>
    one.timeline !== null && other.timeline !== null && one.timeline > other.timeline;
  return servers.find((one) => servers.every((other) => other === one || isLater(one, other))) ?? null;
}

function withoutPrimary(order: readonly KnownServer[]): Answer {
  const server = bestUsable(order);
  if (server === null) return { kind: 'none' };
  // If the latest timeline is gone with its primary, data that the cluster had left behind can be better. The operator must choose.
  const better = supersededBetterThan(server, order);
  if (better.length > 0) return { kind: 'decide', server: null, rivals: [...better, server] };
  const rivals = order.filter((other) => other !== server && hasWrittenApart(other, server));
  if (rivals.length > 0) return { kind: 'decide', server, rivals };
  return { kind: server.state === 'stopped' ? 'start' : 'promote', server };
}

/** The data that the cluster has left behind, and with which less is lost than with `server`. */
function supersededBetterThan(server: KnownServer, order: readonly KnownServer[]): readonly KnownServer[] {
  return order.filter((other) => other.isSuperseded && losesLess(other, server));
}

/**
 * Whether `other` has been a primary on another line than `server`. Two promotions can yield the same timeline number, so of two
 * primaries neither is known to contain the other. A standby on a primary's timeline has that primary's WAL.
 */
function hasWrittenApart(other: KnownServer, server: KnownServer): boolean {
  if (other.role !== 'primary' || other.isSuperseded || other.end === null) return false;
  return server.role === 'primary' || other.timeline !== server.timeline;
}

/** Whether `server` has commits that `other` lacks. */
export function hasMoreData(server: KnownServer, other: KnownServer): boolean {
  return isComparable(server, other) && (compareEnds(server, other) ?? 0) > 0;
}

/** Whether `server` has more commits than `other`, or the same and keeps more slots or consumers. */
export function losesLess(server: KnownServer, other: KnownServer): boolean {
  if (hasMoreData(server, other)) return true;
  if (!isComparable(server, other) || compareEnds(server, other) !== 0) return false;
  if (server.slotRisk !== other.slotRisk) return server.slotRisk < other.slotRisk;
  return server.consumerProblems.length < other.consumerProblems.length;
}

/** Superseded data counts only if it is a primary's on the other's timeline. */
function isComparable(server: KnownServer, other: KnownServer): boolean {
  return !server.isSuperseded || (server.role === 'primary' && server.timeline === other.timeline);
}

/** Above 0 = the first one has newer data; null = that of one of them is unknown. */
export function compareEnds(a: KnownServer, b: KnownServer): number | null {
  if (a.end === null || b.end === null) return null;
  const isSame = endsWithinLastRecord(a, b) || endsWithinLastRecord(b, a);
  return isSame ? 0 : compareData(a.end, b.end);
}

/** The end that is read from a stopped server's WAL lacks the zeros with which its last record ends. */
function endsWithinLastRecord({ state, end }: KnownServer, { end: theirs }: KnownServer): boolean {
  if (state !== 'stopped' || end === null || end.timeline !== theirs?.timeline) return false;
  return end.position <= theirs.position && theirs.position - end.position <= trailingZeroBytes;
}

/** The first rule that distinguishes two servers decides. The preferences of an election break a tie. */
function byMerit(sites: FavouredSites): (a: KnownServer, b: KnownServer) => number {
  const rules: readonly ((a: KnownServer, b: KnownServer) => number)[] = [
    preferring(({ end }) => end !== null),
    preferring(({ isSuperseded }) => !isSuperseded),
    (a, b) => compareEnds(b, a) ?? 0,
    (a, b) => a.slotRisk - b.slotRisk,
    preferring(({ consumerProblems }) => consumerProblems.length === 0),
    preferring(({ mayLackCommits }) => !mayLackCommits),
    // A primary that has stopped with nothing left to send is the first half of a switchover, so its standby is promoted.
    preferring(({ state }) => state === 'running'),
    preferring(({ role }) => role === 'primary'),
  ];
  return (a, b) => {
    for (const rule of rules) {
      const difference = rule(a, b);
      if (difference !== 0) return difference;
    }
    return isPreferred(a, b, sites) ? -1 : 1;
  };
}

function preferring(has: (server: KnownServer) => boolean): (a: KnownServer, b: KnownServer) => number {
  return (a, b) => {
    if (has(a) === has(b)) return 0;
    return has(a) ? -1 : 1;
  };
}

function byName(a: KnownServer, b: KnownServer): number {
  return a.name < b.name ? -1 : 1;
}
