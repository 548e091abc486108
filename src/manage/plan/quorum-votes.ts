import { lacksVotes, supportsCandidate, walEndInRace, walEndOfPatroni } from '../../cluster/quorum.ts';
import { hasPatroni } from '../../domain/cluster.ts';
import type { Bid, Vote } from '../../domain/lead.ts';
import type { Reason } from '../../domain/reason.ts';
import { furthestOf } from '../../domain/server.ts';
import { answeringServer } from '../../turn/health.ts';
import { refusalOf } from '../../turn/refusal.ts';
import { freshLook, holdsLeader, isManualFailover, timesOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { ownDataReplaced } from '../view/own-data.ts';

/** How long the holder of the leader key waits for votes before it lets another member try. */
const ballotMs = 10_000;

/** Why the bids do not allow this member to take the leader key after quorum commit; null = they do. */
export function lacksQuorumOfBids(view: View, own: Bid): Reason | null {
  if (isManualFailover(view)) return null;
  const { keys } = view.consul;
  return lacksVotes(keys, view.config, view.self.name, (voter, name) =>
    supportsCandidate(keys, name, walEndInRace(voter), own),
  );
}

/**
 * Why the holder of the leader key must not begin its term yet; null = it may. A standby can acknowledge more commits after its
 * bid, because the former leader is certain to be fenced only once the key is taken. So voters repeat their positions then.
 */
export function lacksQuorumOfVotes(view: View): Reason | null {
  const { keys } = view.consul;
  const { ballot } = view.memory.lead;
  if (ballot === null || answeringServer(view.local)?.role === 'primary' || isManualFailover(view)) return null;
  const look = freshLook(view.local);
  return lacksVotes(keys, view.config, view.self.name, (voter, name) => {
    if (look === null) return false;
    // If the end of its own WAL is unknown, no voter with WAL on this timeline supports it.
    const own = { timeline: look.timeline, position: furthestOf(look) ?? 0n };
    if (voter.extras !== null)
      return voter.extras.vote?.term === ballot.term && supportsCandidate(keys, name, voter.extras.vote, own);
    // A Patroni rewrites its key only after a change. If its session outlasts `ttl`, it has run a loop and found none.
    const isRewritten = (keys?.members.get(name)?.modifyIndex ?? 0) > ballot.term;
    const isCurrent = isRewritten || view.nowMs - ballot.sinceMs >= patroniMs(view);
    return isCurrent && supportsCandidate(keys, name, walEndOfPatroni(voter), own);
  });
}

/** Why the holder gives up waiting for votes; null = it has them, or still waits. */
export function lostBallot(view: View): Reason | null {
  const { ballot } = view.memory.lead;
  return ballot !== null && view.nowMs - ballot.sinceMs >= ballotMs + patroniMs(view) ? lacksQuorumOfVotes(view) : null;
}

/** This member's vote in the open ballot. The position of another cluster's data, or of replaced data, proves nothing. */
export function ownVote(view: View): Vote | null {
  const { ballot } = view.memory.lead;
  if (ballot?.end == null || holdsLeader(view) || refusalOf(view) !== null) return null;
  return ownDataReplaced(view, ballot.end.position) === null ? { term: ballot.term, ...ballot.end } : null;
}

function patroniMs(view: View): number {
  const { keys } = view.consul;
  return keys !== null && hasPatroni(keys) ? timesOf(view).ttl * 1_000 : 0;
}
