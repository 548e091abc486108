import { onceForEach } from '../../base/once.ts';
import { leaderName } from '../../domain/cluster.ts';
import { isStartedByCopy } from '../../slots/plan/copy.ts';
import { freshLook, holdsLeader, isPaused } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { isServerAskedFor } from '../view/requests.ts';
import { isHandingOver } from './switchover.ts';

/** Who leads, as this member sees it, in the order of the columns of the tables. */
export const leadershipStates = {
  unknown: 'Consul has not answered yet',
  vacant: 'no member holds the leader key',
  following: 'another member holds the leader key',
  earlier_run: 'an earlier session of this member holds the leader key',
  failsafe: 'this member remains the leader without Consul, with the consent of all others',
  leading: 'this member holds the leader key, and its lease is valid',
  handing_over: 'this member is the leader, and is handing over',
  deposed: 'this member holds the leader key, but its term has ended',
} as const;
export type LeadershipState = keyof typeof leadershipStates;

/** What the server here is, in the order of the rows. */
export const serverStates = {
  unseen: 'it has not been polled since the agent started',
  in_work: 'it is not running, and an action on it is in progress',
  silent: 'it is running or starting, but the agent cannot query it',
  uninspected: 'it is not running, and its data directory has not been inspected',
  in_copy: 'it was stopped to copy slots',
  left_alone: 'it is not running, and the cluster is paused',
  foreign: 'its data directory contains other files',
  unfinished: 'its data directory contains an interrupted copy or bootstrap',
  empty: 'there is no data',
  stopped: 'it is not running, and has its data',
  standby: 'it is running as a standby',
  primary: 'it is running as a primary',
} as const;
export type ServerState = keyof typeof serverStates;

export const leadershipOf = onceForEach((view: View): LeadershipState => {
  const { keys } = view.consul;
  if (keys === null) return 'unknown';
  const isLeading = leadingTerm(view) !== null;
  if (holdsLeader(view)) return isLeading ? (isHandingOver(view) ? 'handing_over' : 'leading') : 'deposed';
  if (isLeading) return 'failsafe';
  const leader = leaderName(keys);
  return leader === null ? 'vacant' : leader === view.self.name ? 'earlier_run' : 'following';
});

export function serverStateOf(view: View): ServerState {
  const look = freshLook(view.local);
  if (look !== null) return look.role;
  const { trouble, disk, contact } = view.local;
  if (contact.kind === 'never') return 'unseen';
  if (view.running.has('server')) return 'in_work';
  if (trouble !== 'not_running') return 'silent';
  if (disk === null) return 'uninspected';
  if (isStartedByCopy(view)) return 'in_copy';
  // The hand-over includes starting the former leader as a standby.
  const isAskedFor = isServerAskedFor(view) || view.memory.lead.handover !== null;
  if (isPaused(view) && !isAskedFor) return 'left_alone';
  return disk.kind === 'cluster' ? 'stopped' : disk.kind;
}
