/** An error or warning in a key of the configuration. It never quotes a value, because that may be a secret. */
export interface ConfigIssue {
  readonly severity: 'warning' | 'error';
  readonly message: string;
  /** The setting, such as `slots.orders.plugin`; absent = the value as a whole. */
  readonly path?: string;
  /** The position of a syntax error, counted from 1. */
  readonly line?: number;
  readonly column?: number;
}

export const keyStates = ['accepted', 'partial', 'rejected', 'pending', 'never_written', 'deleted'] as const;

/** The verdict on one version of the key `config`, or of a key below `config/`. */
export interface KeyVerdict {
  readonly state: (typeof keyStates)[number];
  /** 0 = the key does not exist. */
  readonly modifyIndex: number;
  readonly issues: readonly ConfigIssue[];
}

/** The key `slotkeeper/config_status`. */
export interface ConfigStatus {
  readonly document: KeyVerdict;
  /** By the key's name below the scope, such as `config/slots/orders`. */
  readonly slotKeys: ReadonlyMap<string, KeyVerdict>;
  /** The members that are not known to read slot keys; sorted. */
  readonly olderMembers: readonly string[];
}

/** The issue with its position, as one clause. */
export function issueText({ path, line, column, message }: ConfigIssue): string {
  if (line !== undefined) return `line ${line}, column ${column ?? 1}: ${message}`;
  return path === undefined ? message : `${path} ${message}`;
}
