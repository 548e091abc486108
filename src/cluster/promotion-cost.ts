// What a promotion by hand gives up, against the choice of the ranking.

import { listed } from '../base/listed.ts';
import { sizeText } from '../base/size.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import { furthestOf, type ServerLook } from '../domain/server.ts';
import { invalidationOf } from '../domain/slot.ts';
import { sentenceOf } from '../domain/reason.ts';
import { mostNames } from './concern.ts';
import { type Asked, rankingOf, serversIn } from './known-servers.ts';
import { lastCopiesOf } from './last-copies.ts';
import { lastLeaderIn } from './members.ts';
import { meaningInRunbook } from './outlook-fixes.ts';
import { furtherLeader, lackedBy, runsText } from './ranking-words.ts';
import { hasMoreData, type KnownServer, losesLess, type Ranking, runningPrimaryOf } from './ranking.ts';
import { fateOf, isHarmless, slotsOn } from './slot-outlook.ts';
import { slotsToKeep } from './slot-risk.ts';

export interface PromotionCost {
  /** Why the standby must not be promoted; null = no primary is shown to run. */
  readonly refusal: string | null;
  /** What the promotion loses, each as a sentence. */
  readonly losses: readonly string[];
  /** The server with which less is or may be lost; null = this standby is as good as any. */
  readonly better: KnownServer | null;
}

/** `look`: of the standby that is to be promoted. `asked`: the answers of the other servers. */
export function promotionCost(keys: ClusterKeys, name: string, look: ServerLook, asked: Asked): PromotionCost {
  const ranking = rankingWithPoll(keys, name, look, asked);
  const running = runningPrimaryOf(ranking.answer);
  if (running !== null) return { refusal: refusalBeside(running), losses: [], better: null };
  const here = ranking.order.find((server) => server.name === name);
  if (here === undefined) throw new Error(`the ranking lacks ${name}`);
  const further = ranking.order.find((server) => hasMoreData(server, here)) ?? null;
  const losses = [
    ...(here.isSuperseded
      ? [`the cluster has continued without the data of ${name}, and those commits will be lost`]
      : []),
    ...commitLosses(keys, ranking, here, further),
    ...slotLossesOn(keys, name, look),
    ...consumerLosses(here),
  ];
  const withMoreWal = further ?? furtherLeader(keys, ranking, here);
  const safer = losses.length === 0 ? null : usableThatLosesLess(ranking, here);
  const unheard = ranking.unheard.filter((server) => server.name !== lastLeaderIn(keys));
  const doubts = unheard.map(
    (server) => `the data of ${server.name} is unknown, and commits that only it has will be lost`,
  );
  const better = withMoreWal ?? safer ?? unheard[0] ?? null;
  return { refusal: null, losses: [...losses, ...doubts], better };
}

/** A standby that reports no position counts as having no WAL, so that every other server is the better choice. */
function rankingWithPoll(keys: ClusterKeys, name: string, look: ServerLook, asked: Asked): Ranking {
  const position = furthestOf(look) ?? 0n;
  const own = { kind: 'standby', systemIdentifier: look.systemIdentifier, position } as const;
  const known = serversIn(keys, new Map([...asked, [name, own]]));
  const timeline = polledTimeline(look, known);
  const end = { timeline, position };
  const servers = known.map((server) => (server.name === name ? { ...server, timeline, end } : server));
  return rankingOf(keys, servers);
}

/** A timeline from the control file can be earlier than that of the standby's WAL. Then only positions are compared. */
function polledTimeline(look: ServerLook, known: readonly KnownServer[]): number {
  if (look.timelineMayBeStale !== true) return look.timeline;
  const current = known.filter(({ isSuperseded }) => !isSuperseded);
  const timelines = current.flatMap(({ end }) => end?.timeline ?? []);
  return Math.max(look.timeline, ...timelines);
}

function usableThatLosesLess({ order }: Ranking, here: KnownServer): KnownServer | null {
  const isBetter = (server: KnownServer): boolean =>
    losesLess(server, here) || (here.isSuperseded && !server.isSuperseded);
  return order.find((server) => server.obstacle === null && isBetter(server)) ?? null;
}

function refusalBeside(server: KnownServer): string {
  const isMissing = server.isMember && !server.hasAgent && server.role === null;
  const forget = isMissing ? '. If the server at its address is no longer that member, use forget-member' : '';
  return `${runsText(server)}; stop it first, or use --force${forget}`;
}

function commitLosses(
  keys: ClusterKeys,
  ranking: Ranking,
  here: KnownServer,
  further: KnownServer | null,
): readonly string[] {
  if (further?.end == null || here.end === null) {
    const lacks = lackedBy(keys, ranking, here);
    if (lacks === null || lacks === 0n) return [];
    return [`${here.name} lacks at least ${sizeText(lacks)} of the primary's WAL, which will be lost`];
  }
  const isLater = further.end.timeline > here.end.timeline;
  const lead = isLater
    ? 'is on a later timeline'
    : `has ${sizeText(further.end.position - here.end.position)} more WAL`;
  return [
    `${further.name} ${lead} than ${here.name}. Commits that only it has will be lost, and it will need a rewind`,
  ];
}

/** The keys may lack this member's verdicts. The poll still shows which copies are missing. */
function slotLossesOn(keys: ClusterKeys, name: string, look: ServerLook): readonly string[] {
  const copies = look.slots.filter((slot) => slot.type === 'logical' && invalidationOf(slot) === null);
  const usable = new Set(copies.map((slot) => slot.name));
  const atRisk = slotsOn(keys, name).filter((slot) => !isHarmless(slot));
  const extras = keys.status?.value?.extras;
  const recoverable = [...(extras?.lost.keys() ?? [])].filter((slot) => lastCopiesOf(keys, slot).length > 0);
  const needed = [...slotsToKeep(keys.status?.value), ...(extras?.unprotected.keys() ?? []), ...recoverable];
  const missing = needed.filter((slot) => !usable.has(slot) && !atRisk.some((found) => found.slot === slot));
  const reported = atRisk.slice(0, mostNames).map((found) => {
    const why = found.reason === null ? '' : `: ${sentenceOf(found.reason)}`;
    return `slot ${found.slot} ${fateOf(found)} on ${name}${why}`;
  });
  const more = atRisk.slice(mostNames).map(({ slot }) => slot);
  return [
    ...reported,
    ...(more.length === 0 ? [] : [`also at risk: ${listed(more, 'and', mostNames)}`]),
    ...(missing.length === 0 ? [] : [`${listed(missing, 'and', mostNames)} would be lost: ${name} has no usable copy`]),
  ];
}

function consumerLosses({ name, consumerProblems }: KnownServer): readonly string[] {
  return consumerProblems.map((code) => `consumers may fail on ${name}: ${code} (${meaningInRunbook(code) ?? code})`);
}
