import type { Advice } from '../../domain/hints/hint.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { linksOf, remoteSettledMs } from '../../slots/view/remote-slots.ts';
import { followsRemoteSlots, remoteUpstream } from '../../slots/view/standby-cluster.ts';
import { waitsForSnapshot } from '../../slots/view/templates.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { freshLook, membersWaiting } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';

/** How often the remote primary is asked: as often as a local server. */
const everyMs = 1_000;
/** Without `follow_slots` only `promote-cluster` needs the answers. Less than the idle time of the connection. */
const otherSiteEveryMs = 3_000;
/** A server that does not let the role in writes each request to its log. */
const refusedEveryMs = 60_000;

/** The fix for each refusal of PostgreSQL, by its SQLSTATE. */
const fixes: Readonly<Record<string, string>> = {
  // invalid_authorization_specification
  '28000': hints.remote_slots.refused,
  // invalid_password
  '28P01': hints.remote_slots.password,
  // object_not_in_prerequisite_state: it is another database cluster
  '55000': hints.remote_slots.wrongServer,
};

/**
 * The leader of a standby cluster reads the remote primary's slots for all members. Without `follow_slots` it only wants to know
 * how far a demoted server has WAL.
 */
export function planRemoteSlots(view: View): readonly Intent[] {
  const source = remoteUpstream(view);
  const look = freshLook(view.local);
  if (source === null || look === null || untilRemoteReadMs(view) > 0) return [];
  const logsSnapshot = followsRemoteSlots(view) && (waitsForSnapshot(view) || membersWaiting(view).length > 0);
  const question = { source, systemIdentifier: look.systemIdentifier, logsSnapshot };
  return [act({ kind: 'read_remote_slots', question, links: linksOf(look) })];
}

/** How long until the remote primary is asked again; Infinity = another member asks, or nobody. */
export function untilRemoteReadMs(view: View): number {
  const isAsked = view.self.ha === 'manage' && remoteUpstream(view) !== null;
  if (!isAsked || leadingTerm(view) === null || freshLook(view.local)?.role !== 'standby') return Infinity;
  const { remoteSlots, remoteStandby } = view.memory.lead.data;
  const lastMs = Math.max(remoteSlots?.atMs ?? -Infinity, remoteStandby?.atMs ?? -Infinity);
  if (followsRemoteSlots(view)) return Math.max(0, lastMs + everyMs - view.nowMs);
  const failure = view.failures.get('read_remote_slots');
  const refusedMs = failure?.sqlstate?.startsWith('28') === true ? failure.lastAtMs : -Infinity;
  return Math.max(0, lastMs + otherSiteEveryMs - view.nowMs, refusedMs + refusedEveryMs - view.nowMs);
}

/**
 * Copies that stand still hold WAL here and catalog rows on the remote primary. While the other site is demoted, as in a planned
 * change of sites, there are no slots to read.
 */
export function remoteSlotProblems(view: View): readonly Problem[] {
  if (!followsRemoteSlots(view) || untilRemoteReadMs(view) === Infinity) return [];
  const problem = (why: string, fix: Advice): readonly Problem[] => {
    const what = `the slots of the remote primary cannot be read, so their copies do not advance: ${why}`;
    return [{ code: 'remote_slots', severity: 'error', what, fix }];
  };
  const standby = view.memory.lead.data.remoteStandby;
  if (standby !== null && standby.atMs - (standby.ledSinceMs ?? Infinity) >= remoteSettledMs)
    return problem(
      'standby_cluster points to a standby, while another server at that site accepts writes',
      hints.remote_slots.wrongServer,
    );
  const failure = view.failures.get('read_remote_slots');
  if (failure === undefined || view.nowMs - failure.sinceMs < remoteSettledMs) return [];
  const { message, sqlstate } = failure;
  return problem(
    message,
    sqlstate === null ? hints.remote_slots.silent : (fixes[sqlstate] ?? hints.remote_slots.error),
  );
}
