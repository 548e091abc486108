import { newerKeysIn } from '../cluster/newer-keys.ts';
import type { ActionKind } from '../domain/action.ts';
import type { Reason } from '../domain/reason.ts';
import { describeNewer, newerFileKey, type StoredFormat } from '../domain/stored-format.ts';
import type { View } from './view.ts';

/** The formats that an action overwrites, or whose absence is its precondition. */
const neededBy: Readonly<Partial<Record<ActionKind, readonly StoredFormat[]>>> = {
  publish_status: ['status'],
  publish_slot_history: ['slotHistory'],
  publish_terms: ['terms'],
  // The status may list the slot as lost, or as still needed.
  create_logical_slot: ['status'],
  drop_slot: ['status'],
  claim_initialize: ['terms', 'member'],
  record_term: ['term'],
  record_scope: ['scope'],
  copy_slots: ['ledger', 'copyIntent'],
};

/** The reason to wait if a key or a local file of one of these formats is newer; null = none is. */
export function newerBecause({ consul, reported }: View, formats: readonly StoredFormat[]): Reason | null {
  const key = newerKeysIn(consul.keys).find(({ format }) => formats.includes(format));
  const [file] = formats.flatMap((format) => reported.get(newerFileKey(format)) ?? []);
  const message = key === undefined ? file?.what : describeNewer(key);
  return message === undefined ? null : { code: 'needs_newer_agent', message };
}

/** Why an action of this kind must not start; null = no newer format prevents it. */
export function heldByFormat(view: View, kind: ActionKind): Reason | null {
  const formats = neededBy[kind];
  return formats === undefined ? null : newerBecause(view, formats);
}
