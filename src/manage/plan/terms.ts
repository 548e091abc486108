import { equal } from '../../base/equal.ts';
import { standbysUnder } from '../../cluster/sync.ts';
import type { Term } from '../../domain/lead.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { answeringServer } from '../../turn/health.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { freshLook, sessionId } from '../../turn/select.ts';
import { needsRewrite } from '../../turn/snapshot-restore.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { LocalView, View } from '../../turn/view.ts';

/**
 * The list of terms (L7). A leader adds its term before its server may accept writes, and later the timeline and where it begins.
 * The leader of a standby cluster accepts no writes and is not listed.
 */
export function planTerms(view: View): readonly Intent[] {
  const session = sessionId(view.session);
  const wanted = wantedTerms(view);
  if (session === null || wanted === null) return [];
  const index = view.consul.keys?.terms?.modifyIndex ?? 0;
  return [act({ kind: 'publish_terms', session, terms: wanted, index })];
}

/** Whether the term is listed, as last read. */
export function isListed(view: View, term: number): boolean {
  return view.consul.keys?.terms?.value?.some((entry) => entry.term === term) === true;
}

/**
 * Who has led since this primary did; null = nobody. A Patroni lists no terms, but the key `history` names the member that began
 * the newest timeline, which may be this one.
 */
export function ledSince(view: View): string | null {
  const { keys } = view.consul;
  const last = keys?.terms?.value?.at(-1) ?? null;
  if (last === null || last.leader === view.self.name) return null;
  const timeline = answeringServer(view.local)?.timeline ?? 0;
  const began = keys?.history?.value?.at(-1) ?? null;
  const isOurs = began?.newLeader === view.self.name && began.timeline === timeline - 1;
  return isOurs && last.timeline !== null && last.timeline < timeline ? null : last.leader;
}

/**
 * Records next to the data under which term the server may accept writes. A server that goes on through a new term needs that,
 * too.
 */
export function planTermRecord(view: View): readonly Intent[] {
  const term = leadingTerm(view);
  const server = answeringServer(view.local);
  if (term === null || server?.role !== 'primary' || !isListed(view, term)) return [];
  const { recordedTerm, recordedLed } = view.memory.lead.data;
  // Without a login the timeline can be that of the last checkpoint, which may precede the promotion.
  const led = { timeline: Math.max(server.timeline, recordedLed?.timeline ?? 1), heirs: heirsOf(view) };
  return recordedTerm === term && equal(recordedLed, led) ? [] : [act({ kind: 'record_term', term, led })];
}

/** An absent member can return, and a tag can be removed. Only the roster tells which ones have left for good. */
function heirsOf({ consul: { keys }, self, memory }: View): readonly string[] {
  const known = keys?.roster?.value?.keys() ?? memory.lead.data.recordedLed?.heirs ?? [];
  const heirs = [...(keys?.members.keys() ?? []), ...known, ...standbysUnder(keys, self.name)];
  return [...new Set(heirs)].filter((name) => name !== self.name).sort();
}

/** The list as it should be; null = no change is needed. */
function wantedTerms(view: View): readonly Term[] | null {
  const term = leadingTerm(view);
  if (term === null || standbyClusterOf(view) !== null) return null;
  const before = view.consul.keys?.terms?.value ?? [];
  const own = before.find((entry) => entry.term === term) ?? null;
  const wanted = { term, leader: view.self.name, ...timelineOf(view.local) };
  // A server that does not answer gives no timeline, so the listed one stays.
  const entry = own !== null && wanted.timeline === null ? own : wanted;
  if (own !== null && equal(own, entry) && !needsRewrite(view, 'terms')) return null;
  const others = before.filter((each) => each.term !== term);
  return [...others, entry].toSorted((a, b) => a.term - b.term);
}

function timelineOf(local: LocalView): Pick<Term, 'timeline' | 'from'> {
  const look = freshLook(local);
  const { history } = local;
  const isRead = look?.role === 'primary' && (look.timeline === 1 || history?.timeline === look.timeline);
  if (!isRead) return { timeline: null, from: null };
  return { timeline: look.timeline, from: look.timeline === 1 ? null : (history?.switches.at(-1)?.lsn ?? null) };
}
