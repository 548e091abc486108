import { currentStatus } from '../../cluster/members.ts';
import { isTemplateWanted } from '../../slots/view/templates.ts';
import { isFollowedUnasked } from '../../slots/view/unprotected.ts';
import { configOf, freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import type { Finding } from './checkup.ts';

/**
 * Standbys create their template for the first slot, which is therefore older than it. Nothing is at risk before that slot exists,
 * so this is no warning.
 */
export function firstSlotFindings(view: View): readonly Finding[] {
  const look = freshLook(view.local);
  const config = configOf(view);
  if (look === null || config === null) return [];
  if (!isFollowedUnasked(config, look) || isTemplateWanted(view, look)) return [];
  const followsNone = config.failoverSlots.synchronizeSlotNames?.length === 0;
  if (followsNone || (currentStatus(view.consul.keys)?.extras?.logical.size ?? 0) > 0) return [];
  const found =
    'none yet, so the first slot that a consumer creates may not be protected until that consumer has read from it; to avoid that, declare the slot first, or name its database in failover_slots.template_databases';
  return [{ member: null, subject: 'template', state: 'ok', found, fix: null }];
}
