import { majorOf } from './version.ts';

/** A fault of PostgreSQL in advancing, copying or synchronizing slots. */
export interface KnownFault {
  /** What can happen, as a clause. */
  readonly effect: string;
  /** The first major version that has the fault; absent = every older one has it. */
  readonly since?: number;
  /**
   * The first release without it in each major version, as `server_version_num`, oldest first. Older major versions were never
   * fixed, and newer ones never had it.
   */
  readonly fixedIn: readonly number[];
  /**
   * The members that get a warning: all that keep copies, or those to which PostgreSQL synchronizes slots. `none`: the fault can
   * delay a copy or cost one, but the verdict shows that.
   */
  readonly warns: 'copies' | 'native' | 'none';
}

/** From PostgreSQL's release notes, except where noted. `docs/versions.md` has the same table. */
export const knownFaults = {
  catalogXminTooNew: {
    effect: 'advancing a slot can release catalog rows that it still needs, so that a ready copy cannot be decoded',
    fixedIn: [130_021, 140_018, 150_013, 160_009, 170_005],
    warns: 'copies',
  },
  // Not in the release notes: seen on 13.23, and not on 14.23.
  subtransactionDdlMissed: {
    effect: 'advancing a slot misses DDL in a subtransaction, so that a ready copy can omit columns without an error',
    fixedIn: [140_000],
    warns: 'copies',
  },
  syncWorkerDelaysPromotion: {
    effect: 'a promotion can hang while the slot synchronization worker waits for the failed primary',
    since: 17,
    fixedIn: [170_010, 180_004],
    warns: 'native',
  },
  advanceUninterruptible: {
    effect: "an advance that waits for the primary's transactions cannot be canceled",
    fixedIn: [130_022, 140_019, 150_014, 160_010, 170_006],
    warns: 'none',
  },
  walRemovedAfterAdvance: {
    effect: 'after an advance during a checkpoint, a crash can leave the slot without its WAL',
    fixedIn: [130_022, 140_019, 150_014, 160_010, 170_006],
    warns: 'none',
  },
  newSlotInvalidated: {
    effect: 'a checkpoint can invalidate a slot that is being created or synchronized',
    fixedIn: [140_021, 150_016, 160_012, 170_008, 180_002],
    warns: 'none',
  },
} as const satisfies Readonly<Record<string, KnownFault>>;

/** The nearest later release without the fault; null = this release does not have it. */
export function fixOf({ since = 0, fixedIn }: KnownFault, versionNum: number): number | null {
  const major = majorOf(versionNum);
  const fix = fixedIn.find((release) => majorOf(release) >= major);
  return major >= since && fix !== undefined && versionNum < fix ? fix : null;
}

/** The oldest release from this one on that has none of the faults. An upgrade that fixes one can lead to a release with another. */
export function firstReleaseWithout(faults: readonly KnownFault[], versionNum: number): number {
  const next = Math.max(versionNum, ...faults.flatMap((fault) => fixOf(fault, versionNum) ?? []));
  return next === versionNum ? next : firstReleaseWithout(faults, next);
}
