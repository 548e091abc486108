/**
 * What slotkeeper needs of Consul, in Consul's words. `client.ts` is the real one; the simulator has its own. Every
 * call takes an AbortSignal and is over soon after it is aborted.
 */
export interface ConsulPort {
  /** A blocking read of a service's health. Consul omits the nodes that the token may not read. The simulator has none. */
  readonly failedInstances?: (service: string, index: number, signal: AbortSignal) => Promise<FailedInstances>;
  /**
   * One blocking read of everything below `prefix`. `index` 0 answers at once; otherwise the answer comes when
   * something below the prefix is newer than `index`, or after `waitMs` (plus up to a sixteenth). A missing prefix is
   * an empty list. `prefix` must be within one scope. Throws ConsulError, or PartialReadError if ACLs hide some of the keys.
   */
  readPrefix(prefix: string, options: ReadOptions): Promise<PrefixRead>;
  /**
   * All operations or none (`/v1/txn`, at most 64). A quorum confirms the result, also if the operations only check. A refusal is
   * a result, not an error. Throws ConsulError.
   */
  transact(operations: readonly TxnOperation[], signal: AbortSignal): Promise<TxnResult>;
  /** Puts a node into the catalogue, or leaves it there. `denied` = our token may not. Throws ConsulError. */
  registerNode(node: CatalogNode, signal: AbortSignal): Promise<'registered' | 'denied'>;
  /** Creates a session and resolves to its id. Throws TtlRefusedError when Consul does not take the TTL, ConsulError. */
  createSession(spec: SessionSpec, signal: AbortSignal): Promise<string>;
  /** `gone` = Consul does not know the session (any more). Throws ConsulError. */
  renewSession(id: string, signal: AbortSignal): Promise<'renewed' | 'gone'>;
  /** Destroying a session that does not exist is no error. */
  destroySession(id: string, signal: AbortSignal): Promise<void>;
  /** Registers with the local agent, or replaces what is registered under the id. */
  registerService(service: ServiceSpec, signal: AbortSignal): Promise<void>;
  deregisterService(id: string, signal: AbortSignal): Promise<void>;
  /** The IDs of the local agent's checks, as far as the token may read them. */
  localCheckIds(signal: AbortSignal, only?: 'not_passing'): Promise<readonly string[]>;
  deregisterCheck(id: string, signal: AbortSignal): Promise<void>;
  /** `unknown` = the local agent does not know the check (it lost its registration): register the service again. */
  updateTtlCheck(
    checkId: string,
    status: CheckStatus,
    output: string,
    signal: AbortSignal,
  ): Promise<'updated' | 'unknown'>;
}

export interface ReadOptions {
  readonly index: number;
  readonly waitMs: number;
  readonly signal: AbortSignal;
}

export interface PrefixRead {
  /** The `X-Consul-Index` header. */
  readonly index: number;
  readonly entries: readonly KvEntry[];
}

export interface KvEntry {
  readonly key: string;
  /** UTF-8; null = a key without a value. */
  readonly value: string | null;
  readonly createIndex: number;
  readonly modifyIndex: number;
  readonly session: string | null;
  /** From the key's `Flags`: the value was written back after a restore, and first had this index. Any other write removes it. */
  readonly origin?: number;
}

/** The verbs of `/v1/txn` that slotkeeper uses. */
export type TxnOperation =
  | { readonly verb: 'set'; readonly key: string; readonly value: string }
  | {
      readonly verb: 'cas';
      readonly key: string;
      readonly value: string;
      readonly index: number;
      readonly origin?: number;
    }
  | { readonly verb: 'lock'; readonly key: string; readonly value: string; readonly session: string }
  | { readonly verb: 'unlock'; readonly key: string; readonly value: string; readonly session: string }
  | { readonly verb: 'delete'; readonly key: string }
  | { readonly verb: 'delete-cas'; readonly key: string; readonly index: number }
  | { readonly verb: 'check-session'; readonly key: string; readonly session: string }
  | { readonly verb: 'check-index'; readonly key: string; readonly index: number }
  | { readonly verb: 'check-not-exists'; readonly key: string };

export type TxnResult =
  /** `entries`: the keys that were written, with their new indexes (values may be absent). */
  | { readonly kind: 'done'; readonly entries: readonly KvEntry[] }
  /** Nothing was changed. `dead` = the session in an operation does not exist. */
  | { readonly kind: 'refused'; readonly why: string; readonly dead: boolean };

/** A node of Consul's catalogue on which no Consul agent runs. */
export interface CatalogNode {
  readonly name: string;
  /** The name that ACL policies for earlier releases allow. */
  readonly formerName?: string;
  /** An address or a host name. */
  readonly address: string;
}

export interface SessionSpec {
  readonly name: string;
  /** The node with which the session ends; none = that of the Consul agent which is asked. */
  readonly node?: CatalogNode;
  /** As asked of Consul; Consul expires the session between once and twice this time after the last renewal. */
  readonly ttlSeconds: number;
  /** Consul keeps a lock from being taken again for this long after its session was invalidated; 0 = at once. */
  readonly lockDelaySeconds: number;
  /** What happens to the session's keys when it ends. */
  readonly behavior: 'release' | 'delete';
  readonly nodeChecks: readonly string[];
  readonly serviceChecks: readonly string[];
}

export interface ServiceSpec {
  readonly id: string;
  readonly name: string;
  readonly tags: readonly string[];
  readonly address: string | null;
  readonly port: number;
  readonly checks: readonly CheckSpec[];
}

export type CheckSpec =
  | {
      readonly kind: 'http';
      readonly id: string;
      readonly name: string;
      readonly url: string;
      readonly method: string;
      readonly intervalSeconds: number;
      readonly timeoutSeconds: number;
      readonly tlsSkipVerify: boolean;
      readonly tlsServerName: string | null;
      readonly deregisterAfterSeconds: number | null;
      /** Until the first request; absent = critical. */
      readonly initialStatus?: CheckStatus;
      readonly notes?: string;
    }
  | {
      readonly kind: 'ttl';
      readonly id: string;
      readonly name: string;
      readonly ttlSeconds: number;
      /** Of a new check; Consul's default is critical. */
      readonly initialStatus?: CheckStatus;
      readonly notes?: string;
    };

export type CheckStatus = 'passing' | 'warning' | 'critical';

/** Consul could not be reached, or answered with something that is not an answer to the question. */
export class ConsulError extends Error {
  override readonly name: string = 'ConsulError';
  /** HTTP status; null = no answer at all. */
  readonly statusCode: number | null;

  constructor(message: string, statusCode: number | null, options?: ErrorOptions) {
    super(message, options);
    this.statusCode = statusCode;
  }
}

/** ACLs have hidden keys of the scope, which would otherwise pass for deleted. Consul 1.8.7 does not report that. */
export class PartialReadError extends ConsulError {
  override readonly name: string = 'PartialReadError';

  constructor(prefix: string) {
    super(`cannot read the keys: the token may not read all keys below ${prefix} (key_prefix read)`, 403);
  }
}

/** Consul refused the session's TTL; the bounds are read from its answer. */
export class TtlRefusedError extends ConsulError {
  override readonly name = 'TtlRefusedError';
  readonly minSeconds: number;
  readonly maxSeconds: number;

  constructor(message: string, minSeconds: number, maxSeconds: number) {
    super(message, 500);
    this.minSeconds = minSeconds;
    this.maxSeconds = maxSeconds;
  }
}

/** The IDs of a service's instances on nodes that Consul's failure detector has given up. */
export interface FailedInstances {
  readonly index: number;
  readonly ids: readonly string[];
}
