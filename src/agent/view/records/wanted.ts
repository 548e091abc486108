import { equal } from '../../../base/equal.ts';
import { wantedRoster } from '../../../cluster/roster.ts';
import { leaderName } from '../../../domain/cluster.ts';
import type { ChangeCause, Roster, Tenure } from '../../../domain/records.ts';
import { majorOf } from '../../../domain/version.ts';
import { sessionId } from '../../../turn/select.ts';
import { downtimeOf, inferredCause } from './outage.ts';
import { isSameTenure, servingLook, type Witness } from './sightings.ts';

/** The write waits until an election is over, and an agent that is only being replaced is back by then. */
const departureSettlesMs = 2_000;

/** The value that the key `roster` should get now; null = none. */
export function rosterDue({ view, lastSeen, departureAtMs }: Witness): Roster | null {
  const keys = view?.consul.keys ?? null;
  if (view === null || keys === null || keys.roster?.newer !== undefined) return null;
  const isMember = keys.members.get(view.self.name)?.session === (sessionId(view.session) ?? '');
  if (!isMember || view.nowMs - departureAtMs < departureSettlesMs) return null;
  const wanted = wantedRoster(keys, lastSeen);
  return equal(wanted, keys.roster?.value) ? null : wanted;
}

/** The value that the key `leader_history` should get now; null = none. `leaving`: why this agent is ending; null = it is not. */
export function leaderHistoryDue(witness: Witness, leaving: ChangeCause | null): readonly Tenure[] | null {
  const { view, own } = witness;
  const keys = view?.consul.keys ?? null;
  if (view === null || keys === null || own === null || keys.leaderHistory?.newer !== undefined) return null;
  const recorded = keys.leaderHistory?.value ?? [];
  const look = servingLook(view);
  if (look !== null && !isSameTenure(own.id, recorded.at(-1))) {
    const { former = null, outage = null, account = null } = own.after ?? {};
    const reportsItself = recorded.at(-1)?.leader === former;
    const tenure: Tenure = {
      ...{ ...own.id, major: majorOf(look.versionNum), sinceWallMs: own.sinceWallMs, from: former, endedBy: leaving },
      cause: account ?? (outage === null ? 'unknown' : inferredCause(outage, view.self.ha === 'manage', reportsItself)),
      downtime: outage === null ? null : downtimeOf(outage, view.nowMs),
    };
    return [...recorded, tenure];
  }
  const at = recorded.findLastIndex((tenure) => isSameTenure(own.id, tenure));
  const entry = recorded[at];
  if (entry === undefined) return null;
  if (look !== null) return entry.endedBy === leaving ? null : recorded.with(at, { ...entry, endedBy: leaving });
  // A leader that keeps its key may only be restarting its server.
  const isOver = leaving !== null || leaderName(keys) !== view.self.name;
  const { endedBy } = own;
  const isNews = endedBy !== null && endedBy !== 'unknown' && entry.endedBy === null;
  return isOver && isNews ? recorded.with(at, { ...entry, endedBy }) : null;
}
