import type { Lsn } from './lsn.ts';

/** A range of WAL in which pgoutput skipped changes, because publications were missing that exist now. */
export interface PublicationGap {
  readonly from: Lsn;
  readonly to: Lsn;
  /** Empty = the database had no publication at all. */
  readonly publications: readonly string[];
  /** False if they were missing at the first check already. */
  readonly isStartKnown: boolean;
}

/** What the primary's agent has found about the publications that one slot needs. */
export interface PublicationCheck {
  readonly database: string;
  /** The names in the slot's declaration when it was checked. */
  readonly declared: readonly string[];
  /** Those of them that do not exist. */
  readonly missing: readonly string[];
  /** Publications that did not exist yet at a change that the slot must still decode. pgoutput fails there. */
  readonly tooNew: readonly string[];
  /**
   * Present while pgoutput skips the slot's changes, for want of a declared publication or of any. `unused` = no consumer was
   * seen, and the publications were not seen to exist either.
   */
  readonly skipping?: 'unused' | 'losing';
  /** While it skips: the publications that were seen before. */
  readonly dropped?: readonly string[];
  readonly gaps?: readonly PublicationGap[];
  /** Why the database cannot be read now. The other fields are from before. */
  readonly unreadable?: string;
}

/** From this major version on, pgoutput skips a publication that does not exist, with a warning, instead of failing. */
export const skipsMissingPublicationsSince = 18;
