import type { Unverified } from '../domain/former-primary.ts';
import { formatLsn } from '../domain/lsn.ts';
import type { Undone } from '../domain/slot.ts';

/** The slots of a promotion for which it is unknown whether their consumers hold changes that the cluster lost. */
export function unknownSlots(entry: {
  readonly undone?: readonly Undone[];
  readonly unverified?: Unverified | undefined;
}): ReadonlySet<string> {
  const unknown = new Set(entry.unverified?.slots);
  for (const { slot } of entry.undone ?? []) unknown.delete(slot);
  return unknown;
}

/** Why that is unknown. */
export function unverifiedText({ end }: Unverified): string {
  return end === undefined
    ? 'the former primary has not reported whether consumers read changes that only it had'
    : `the former primary had unreplicated WAL up to ${formatLsn(end)}, and its saved slots do not show whether consumers read it`;
}
