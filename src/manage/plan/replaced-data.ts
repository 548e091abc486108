import type { Reason } from '../../domain/reason.ts';
import { answeringServer } from '../../turn/health.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { isManualFailover, isPaused } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { ownDataReplaced } from '../view/own-data.ts';

/** Why the data here must not serve as the primary (L9.17); null = it may, or an operator has accepted the loss. */
export function replacedDataBecause(view: View): Reason | null {
  const cause = isManualFailover(view) ? null : ownDataReplaced(view);
  return cause === null ? null : { code: 'lacks_data', cause };
}

/** Stops a primary that runs on replaced data, even without a successor: its writes would diverge from the commits that it lacks. */
export function planReplacedPrimary(view: View): readonly Intent[] {
  const cause = answeringServer(view.local)?.role === 'primary' && !isPaused(view) ? replacedDataBecause(view) : null;
  return cause === null ? [] : [act({ kind: 'stop_server', mode: 'immediate', why: { code: 'gives_up', cause } })];
}
