import { transitions } from '../../manage/plan/transitions.ts';
import type { LeadershipChange, ServerWork } from '../event/event.ts';
import { duration, listed } from './said.ts';
import { debug, info, warn, type Words } from './words.ts';

/**
 * Who leads now, what that means for clients that want to write, and what is waited for. Only a member that takes over
 * from a lost leader warns, because somebody has to find out what happened to that leader.
 */
export function leadershipWords(change: LeadershipChange, member: string): Words {
  const { from, to, leader, former, askedMs } = change;
  const said = (transitions[from][to] ?? '').replace('{member}', member).replace('{leader}', leader ?? 'nobody');
  const isTakenOver = former !== null && former !== member;
  switch (to) {
    case 'vacant': {
      // This is no news if another member reports it, if a switchover causes it, or if this member has just said that it stops leading.
      const isKnown = change.isEcho || askedMs !== null || from === 'deposed' || from === 'handing_over';
      const text = former === null ? `${said}: no previous leader is known` : `${said}: ${vacancy(change, former)}`;
      return isKnown || from === 'unknown' ? debug(text) : info(text);
    }
    case 'following':
      if (askedMs !== null && former !== null) return info(`${said}: ${departure(change)}, ${askedFor(askedMs)}`);
      return info(isTakenOver && former !== leader ? `${said}: it has taken over from ${former}` : said);
    case 'leading':
      if (from === 'failsafe' || from === 'handing_over' || !isTakenOver) return info(said);
      if (askedMs !== null)
        return info(`${said}: ${departure(change)}, and ${member} takes its place, ${askedFor(askedMs)}`);
      return warn(`${said}: ${fate(change)}, and ${member} takes its place`);
    case 'handing_over':
      return info(`${said}: PostgreSQL stops here, and ${successors(change)} once it has all WAL`);
    case 'deposed':
      if (from === 'handing_over' || change.deposedBy === 'released') return debug(said);
      return info(`${said}: ${ends[change.deposedBy ?? 'key']}`);
    case 'earlier_run':
      // The agent was restarted and continues the work of its earlier run, or Consul has lost its session.
      return from === 'unknown' ? info(said) : debug(said);
    default:
      return info(said);
  }
}

const ends = {
  lease: 'its lease was not renewed in Consul in time',
  session: 'Consul has invalidated its session',
  key: 'the leader key was taken from it',
} as const;

function vacancy(change: LeadershipChange, former: string): string {
  const { askedMs, keyDelayMs } = change;
  if (askedMs !== null && change.isFormerHere)
    return `${former} is handing over, ${askedFor(askedMs)}, and ${successors(change)}`;
  if (keyDelayMs === 0) return `${fate(change)}; it was evicted at the end of its lease, and ${successors(change)}`;
  const delay = change.isFormerHere ? '' : `Consul frees the leader key within ${duration(keyDelayMs)}, then `;
  return `${fate(change)}; ${delay}${successors(change)}`;
}

function successors({ candidates }: LeadershipChange): string {
  if (candidates.length === 0) return 'no member can take over';
  return `${listed(candidates, 'or')} takes over`;
}

function fate({ former, isFormerHere, silentMs }: LeadershipChange): string {
  if (isFormerHere) return `${former ?? 'the former leader'} has stepped down`;
  return `${former ?? 'the former leader'} is gone${silentMs === null ? '' : `, last seen ${duration(silentMs)} ago`}`;
}

/** After a manual failover, the former leader may be lost, and then it has not handed over. */
function departure(change: LeadershipChange): string {
  return change.isFormerHere ? `${change.former ?? 'the former leader'} has handed over` : fate(change);
}

function askedFor(askedMs: number): string {
  return `as requested ${duration(askedMs)} ago`;
}

/** What slotkeeper is about to do with the server. */
export function beginningWords({ action, role, detail, code }: ServerWork, member: string): Words {
  const from = detail ?? 'nobody';
  switch (action) {
    case 'bootstrap':
      return info('Bootstrapping a new cluster, because none exists yet');
    case 'clone':
      return info(`Copying the data of ${from} to ${member}`);
    case 'restore_data':
      return info('Restoring the data from a backup');
    case 'remove_data': {
      const text = `Clearing the data directory: ${from}`;
      // Nobody misses data that an operator wanted to be removed, or that was never complete.
      return code === 'reinitialize' || code === 'unfinished' ? info(text) : warn(text);
    }
    case 'start_server':
      return info(`Starting PostgreSQL ${asWhat(role, detail)}`);
    case 'stop_server': {
      const text = `Stopping PostgreSQL: ${from}`;
      return code === 'switchover' ? debug(text) : info(text);
    }
    case 'promote':
      return debug(`Promoting ${member}`);
    case 'follow':
      return debug(`Configuring PostgreSQL to stream from ${from}`);
    case 'rewind':
      return info(
        `Rewinding the data to the point where ${from} took over; later changes that only ${member} has are discarded`,
      );
    case 'restart_server':
      return info(`Restarting PostgreSQL: ${detail === null ? 'requested by an operator' : `required for ${detail}`}`);
  }
}

/** The result of that work, and how long it took. */
export function endingWords(
  { action, role, detail, tookMs }: ServerWork & { readonly tookMs: number },
  member: string,
): Words {
  const took = duration(tookMs);
  const from = detail ?? 'nobody';
  switch (action) {
    case 'bootstrap':
      return info(`Bootstrapped the cluster in ${took}`);
    case 'clone':
      return info(`Copied the data of ${from} in ${took}`);
    case 'restore_data':
      return info(`Restored the data in ${took}`);
    case 'remove_data':
      return info(`Cleared the data directory in ${took}`);
    case 'start_server':
      return info(`Started PostgreSQL ${asWhat(role, detail)} in ${took}`);
    case 'stop_server':
      return info(`Stopped PostgreSQL in ${took}`);
    case 'promote':
      return info(`${member} is the primary now, promoted in ${took}`);
    case 'follow':
      return info(`PostgreSQL is configured to stream from ${from}`);
    case 'rewind':
      return info(`Rewound the data in ${took}`);
    case 'restart_server':
      return info(`Restarted PostgreSQL in ${took}`);
  }
}

function asWhat(role: ServerWork['role'], upstream: string | null): string {
  if (role === 'primary') return 'as the primary';
  return upstream === null ? 'as a standby' : `as a standby of ${upstream}`;
}
