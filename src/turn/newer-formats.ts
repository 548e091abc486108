import { newerKeysIn } from '../cluster/newer-keys.ts';
import { traitsOf } from '../domain/action-table.ts';
import type { ActionKind } from '../domain/action.ts';
import type { Reason } from '../domain/reason.ts';
import { describeNewer, newerFileKey, type StoredFormat } from '../domain/stored-format.ts';
import type { View } from './view.ts';

/** The reason to wait if a key or a local file of one of these formats is newer; null = none is. */
export function newerBecause({ consul, reported }: View, formats: readonly StoredFormat[]): Reason | null {
  const key = newerKeysIn(consul.keys).find(({ format }) => formats.includes(format));
  const [file] = formats.flatMap((format) => reported.get(newerFileKey(format)) ?? []);
  const message = key === undefined ? file?.what : describeNewer(key);
  return message === undefined ? null : { code: 'needs_newer_agent', message };
}

/** Why an action of this kind must not start; null = no newer format prevents it. */
export function heldByFormat(view: View, kind: ActionKind): Reason | null {
  const { formats } = traitsOf(kind);
  return formats === undefined ? null : newerBecause(view, formats);
}
