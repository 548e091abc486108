/** What the primary's agent has found about the publications that one slot needs. */
export interface PublicationCheck {
  readonly database: string;
  /** The names in the slot's declaration when it was checked. */
  readonly declared: readonly string[];
  /** Those of them that do not exist. */
  readonly missing: readonly string[];
  /** Publications that did not exist yet at a change that the slot must still decode. pgoutput fails there. */
  readonly tooNew: readonly string[];
}

/** From this major version on, pgoutput skips a publication that does not exist, with a warning, instead of failing. */
export const skipsMissingPublicationsSince = 18;
