import { unknownConfigReason } from '../../cluster/config.ts';
import { isTakenByAnother } from '../../slots/plan/leader-key.ts';
import { hold, type Intent } from '../../turn/intent.ts';
import { configOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { activeReinitialize } from '../view/requests.ts';
import { planBrokenLeader } from './broken.ts';
import { planComparison } from './comparison.ts';
import { planFence, planLateStop } from './fence.ts';
import { planPendingWal } from './pending-wal.ts';
import { planRemoteLine } from './remote-line.ts';
import { planRemoteSlots } from './remote-slots.ts';
import { planReplacedPrimary } from './replaced-data.ts';
import { planRequests } from './requests.ts';
import { wantedServerPlan } from './server-plan.ts';
import { serverStep } from './server-table.ts';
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
