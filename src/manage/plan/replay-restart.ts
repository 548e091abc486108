import type { DynamicConfig } from '../../domain/config.ts';
import { standbyMinimumLabels } from '../../domain/standby-minimums.ts';
import { act, type Intent } from '../../turn/intent.ts';
import type { View } from '../../turn/view.ts';
import { replayReport } from '../view/replay.ts';
import { mayWrite } from '../view/write-guard.ts';
import { wantedServerPlan } from './server-plan.ts';

/**
 * Restarts an elected standby whose remaining WAL may need higher settings than it runs with. PostgreSQL pauses replay at such a
 * record, and shuts down if it is promoted. After a failed restart the promotion is tried anyway.
 */
export function planReplayRestart(view: View, config: DynamicConfig): readonly Intent[] {
  if (mayWrite(view) || replayReport(view).replay === undefined || view.failures.has('restart_server')) return [];
  const settings = [...view.memory.lead.configured.pendingRestart]
    .filter(([name, { from, to }]) => Object.hasOwn(standbyMinimumLabels, name) && Number(to) > Number(from))
    .map(([name]) => name);
  if (settings.length === 0) return [];
  const why = { kind: 'pending_restart', settings } as const;
  return [act({ kind: 'restart_server', plan: wantedServerPlan(view, config), term: null, why })];
}
