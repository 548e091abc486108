import type { Lsn } from './lsn.ts';

/** Permission to recreate one lost slot. */
export interface Recreation {
  /** `LostSlot.from` of the loss that the operator has seen. A later loss has another position, and needs a new request. */
  readonly from: Lsn;
  readonly database: string;
  readonly plugin: string;
}

/** The key `slotkeeper/slot_requests`. Each request names the state that it applies to, so nobody has to delete it afterwards. */
export interface SlotRequests {
  readonly recreate: ReadonlyMap<string, Recreation>;
  /** `promote-cluster --beyond`: the promotion that ends `timeline` skips WAL up to `lsn`. */
  readonly beyond?: { readonly timeline: number; readonly lsn: Lsn };
  /** `demote-cluster`: the physical slot through which the other site streamed this cluster's `timeline`. */
  readonly siteSlot?: { readonly timeline: number; readonly slot: string };
}

export const noSlotRequests: SlotRequests = { recreate: new Map() };

/** The longest skip that `--beyond` may request. Skipped WAL takes disk space, so a typo must not go through. */
export const maxRequestedSkipBytes = 64n * 1024n ** 3n;
