/** A check of the local server that has given no evidence. */
export interface UnmadeCheck {
  readonly subject:
    'promotion' | 'consumer logins' | 'output plugins' | 'type libraries' | 'synchronized copies' | 'WAL reserve';
  /** `failed`: only its last attempts have, which can have a passing cause. */
  readonly cause: 'not_possible' | 'failed' | 'keeps_failing';
  readonly why: string;
}
