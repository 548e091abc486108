import { unknownConfigReason } from '../../cluster/config.ts';
import { leaderName } from '../../domain/cluster.ts';
import { isTakenByAnother } from '../../slots/plan/leader-key.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { configOf, freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { activeReinitialize } from '../view/requests.ts';
import { planBrokenLeader } from './broken.ts';
import { planFence, planLateStop } from './fence.ts';
import { doubtOf, doubtOfLeader, foundAtLeader } from './history-relation.ts';
import { planPendingWal } from './pending-wal.ts';
import { planRemoteLine } from './remote-line.ts';
import { planRemoteSlots } from './remote-slots.ts';
import { planReplacedPrimary } from './replaced-data.ts';
import { planRequests } from './requests.ts';
import { wantedServerPlan } from './server-plan.ts';
import { serverStep } from './server-table.ts';
import { leaderSource } from './source.ts';
import { leadershipOf, serverStateOf } from './states.ts';
import { planLeaderHistory } from './trimmed-history.ts';

/**
 * `ha: manage`: the next step for the server, by its state and by who leads (`server-table.ts`). Each step's result is observed
 * before the next one.
 */
export function planServer(view: View): readonly Intent[] {
  if (isTakenByAnother(view)) return [hold('server', { code: 'name_taken_by_agent', member: view.self.name })];
  const late = planLateStop(view);
  const fence = late.length > 0 ? late : planFence(view);
  if (fence.length > 0) return fence;
  const replaced = planReplacedPrimary(view);
  if (replaced.length > 0) return replaced;
  const broken = planBrokenLeader(view);
  if (broken.length > 0) return broken;
  const leadership = leadershipOf(view);
  // During a switchover, `switchover.ts` plans what happens to the server.
  if (leadership === 'handing_over') return [];
  const config = configOf(view);
  // Every further step writes settings or replaces data.
  if (config === null) return [hold('server', unknownConfigReason(view.consul.keys))];
  const plan = wantedServerPlan(view, config);
  const asked = planRequests(view, plan);
  // Without this, a server could be started on the data between two attempts to remove it.
  if (activeReinitialize(view)?.step === 'remove') return asked;
  const step = serverStep(serverStateOf(view), leadership);
  return [
    ...asked,
    ...step.plan(view, plan),
    ...planRemoteLine(view),
    ...planLeaderHistory(view),
    ...planRemoteSlots(view),
    ...planComparison(view),
    ...planPendingWal(view),
  ];
}

/**
 * Compares the data here with the leader's WAL. This happens before a server starts, if there is a doubt, and once per leader and
 * run of a standby. Nothing else shows what happened to the data while no agent was running.
 */
export function planComparison(view: View): readonly Intent[] {
  const { keys, contact } = view.consul;
  if (keys === null || contact.kind !== 'good' || standbyClusterOf(view) !== null) return [];
  const source = leaderName(keys) === view.self.name ? null : leaderSource(view);
  if (source === null || foundAtLeader(view) !== null) return [];
  const { disk, trouble } = view.local;
  const look = freshLook(view.local);
  const isDue =
    look === null
      ? trouble === 'not_running' &&
        disk?.kind === 'cluster' &&
        (doubtOf(view, disk) ?? doubtOfLeader(view, disk)) !== null
      : look.role === 'standby';
  return isDue ? [act({ kind: 'compare_wal', ...source })] : [];
}
