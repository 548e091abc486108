import type { KnownOfSlots } from '../../src/slots/view/ledger.ts';

/** The last argument of `ledgerAfterLook`, for a look without a view. */
export const nothingKnown: KnownOfSlots = {
  isTouched: () => false,
  isUntold: () => false,
  reports: null,
  firstPositions: new Map(),
};
