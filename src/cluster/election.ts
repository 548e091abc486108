import type { ClusterKeys } from '../domain/cluster.ts';
import type { Bid, WalEnd } from '../domain/lead.ts';
import { requestIn } from './handover.ts';

/** How long members wait for bids. */
export const bidsMs = 1_000;
/** `promotion_guard: prefer`: how long a standby with slots that are not ready waits for a better one (L4). */
export const guardMs = 2_000;

export interface Rival {
  readonly name: string;
  readonly site: string | null;
  readonly bid: Bid;
}

/** The preferred sites of the next leader, among members with the same data; null = any. */
export interface FavouredSites {
  /** The site that an operator's switchover names. */
  readonly asked: string | null;
  /** The site of the last leader. */
  readonly home: string | null;
}

export const anySite: FavouredSites = { asked: null, home: null };

export function favouredSites(keys: ClusterKeys): FavouredSites {
  return { asked: requestIn(keys)?.site ?? null, home: keys.status?.value?.currentSite ?? null };
}

/**
 * The order of candidates. The newest timeline and position come first: no slot, faster replay or site is worth a lost transaction
 * (L2). The name only breaks ties.
 */
export function isBefore(a: Rival, b: Rival, sites: FavouredSites): boolean {
  const more = compareData(a.bid, b.bid);
  if (more !== 0) return more > 0;
  if (a.bid.unreadySlots !== b.bid.unreadySlots) return a.bid.unreadySlots < b.bid.unreadySlots;
  return isPreferred(a, b, sites);
}

type Equal = Pick<Rival, 'name' | 'site'> & { readonly bid: Pick<Bid, 'priority' | 'replay'> };

/** The order of members that have the same data and slots. */
export function isPreferred(a: Equal, b: Equal, { asked, home }: FavouredSites): boolean {
  const isCurrent = a.bid.replay === undefined;
  if (isCurrent !== (b.bid.replay === undefined)) return isCurrent;
  const isAsked = a.site === asked;
  if (asked !== null && isAsked !== (b.site === asked)) return isAsked;
  const isHome = a.site === home;
  if (home !== null && isHome !== (b.site === home)) return isHome;
  if (a.bid.priority !== b.bid.priority) return a.bid.priority > b.bid.priority;
  return a.name < b.name;
}

/** Above 0 = the first one has newer data. */
export function compareData(a: WalEnd, b: WalEnd): number {
  if (a.timeline !== b.timeline) return a.timeline - b.timeline;
  if (a.position > b.position) return 1;
  return a.position < b.position ? -1 : 0;
}
