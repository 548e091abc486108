import { setTimeout as delay } from 'node:timers/promises';
import { unless } from '../../../postgres/connection/expected-error.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { releaseInvalidated } from '../../../postgres/sql/invalidated-physical.ts';
import { dropSlot, type SlotToDrop } from '../sql/drop-slot.ts';
import type { Ask } from './required-version.ts';

/** A terminated walsender needs a moment to release its slot. */
const attempts = 20;
const pauseMs = 25;

/** Drops a physical slot only if it is invalidated, even while it is in use. False = it is valid, or its client reconnected first. */
export async function dropInvalidated(ask: Ask, slot: SlotToDrop, signal: AbortSignal): Promise<boolean> {
  if (!(await ask(releaseInvalidated(slot.name), signal))) return false;
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    if (await ask(dropSlot(slot), signal).catch(unless(sqlstate.objectInUse, false))) return true;
    await delay(pauseMs, undefined, { signal });
  }
  return false;
}
