import { type Measured, type Operation, type Progress, progressFrom, withMeasurement } from '../../domain/progress.ts';
import type { Running, View } from '../../turn/view.ts';

function operationOf({ action, measurements }: Running): readonly [Operation, source: string | null] | null {
  const stage = measurements?.at(-1)?.operation;
  if (stage !== undefined) return [stage, null];
  if (action.kind === 'clone' || action.kind === 'rewind') return [action.kind, action.source.member];
  return action.kind === 'restore_data' ? ['restore', null] : null;
}

/** The bootstrap, clone, restore or rewind that runs now; null = none. A bootstrap is shown only while it restores a backup. */
export function measurableWork({ running }: View): Running | null {
  const work = running.get('server');
  return work !== undefined && (work.action.kind === 'bootstrap' || operationOf(work) !== null) ? work : null;
}

/** Measurements are kept with their action, so they end with it. */
export function withProgress(view: View, measured: Measured): View {
  const work = measurableWork(view);
  if (work === null) return view;
  const measurements = withMeasurement(work.measurements ?? [], measured, view.nowMs);
  return { ...view, running: new Map(view.running).set('server', { ...work, measurements }) };
}

/** Null = nothing long runs here, or it has not been measured yet. */
export function ownProgress({ running }: View): Progress | null {
  const work = running.get('server');
  if (work?.measurements === undefined) return null;
  const operation = operationOf(work);
  return operation === null ? null : progressFrom(...operation, work.measurements);
}
