import type { ServerLook } from '../../domain/server.ts';
import { findSlot, type FollowedSlot } from '../../view/select.ts';
import { mayRestartFor } from '../../view/slots/method.ts';
import { awaitedNativeSlots, missingNativeSettings } from '../../view/slots/native.ts';
import { consumerTimeoutMs, isConsumerIdle } from '../../view/slots/slot-memory.ts';
import type { View } from '../../view/view.ts';

/**
 * The idle slots that PostgreSQL's own synchronisation has created here but cannot complete until their consumers move
 * (FACTS 3). A managed standby replaces them by file copies, which PostgreSQL then keeps up to date.
 */
export function stuckNativeSlots(view: View, look: ServerLook): readonly FollowedSlot[] {
  if (view.self.ha !== 'manage' || !mayRestartFor(view, look) || missingNativeSettings(look).length > 0) return [];
  if (view.nowMs - view.memory.native.waiting.sinceMs < consumerTimeoutMs) return [];
  return awaitedNativeSlots(view, look).filter(
    ({ name }) => findSlot(look, name) !== undefined && isConsumerIdle(view, name),
  );
}
