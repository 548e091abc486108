import type { Reason } from '../../domain/reason.ts';
import type { View } from '../../turn/view.ts';

export const beingBootstrapped: Reason = { code: 'being_bootstrapped' };
export const unusedBootstrap: Reason = { code: 'bootstrapped_in_vain' };

/**
 * Whether the data was bootstrapped here and nobody ever led with it. Such data may be removed if the scope belongs to another
 * cluster by now, because the agent was suspended, restarted, or cut off from Consul. Any other data of a foreign cluster is left
 * alone.
 */
export function isUnusedBootstrap({ consul: { keys }, memory: { lead }, self }: View): boolean {
  const hasLed =
    lead.data.recordedTerm !== null || keys?.terms?.value?.some(({ leader }) => leader === self.name) === true;
  return lead.data.isUnled && !hasLed;
}
