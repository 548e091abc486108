// A standby that lacks a slot and is about to copy it by file.

import type { ServerLook } from '../../src/domain/server.ts';
import type { View } from '../../src/turn/view.ts';
import { withLook } from './situations.ts';
import { aKey, aView, nowMs, sessionOf, someKeys } from './turns.ts';

export const turn = (session: string) => ({ restartTurn: aKey('beta', { session, modifyIndex: 70 }) });
export const oursTurn = {
  consul: { contact: { kind: 'good', atMs: 0 } as const, keys: someKeys(turn(sessionOf('beta'))) },
};
export const longMissing = {
  memory: { ...aView('beta').memory, missing: { names: 'orders', sinceMs: nowMs - 1_000 } },
};
export const none: Partial<ServerLook> = { slots: [] };
/** `beta`, which lacks `orders` and whose turn it is. */
export const ready = (look: Partial<ServerLook> = none, over: Partial<View> = {}) =>
  withLook('beta', look, { ...oursTurn, ...longMissing, ...over });
