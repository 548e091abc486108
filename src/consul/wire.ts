import { createHash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { ConsulEndpoint } from '../domain/consul-endpoint.ts';
import {
  ConsulError,
  type CheckSpec,
  type FailedInstances,
  type KvEntry,
  type PrefixRead,
  type ServiceSpec,
  type SessionSpec,
  type TxnOperation,
  type TxnResult,
} from './port.ts';

/** The package's answer when it is asked for the response too; the data are absent after a 404. */
export type Answer = readonly [response: IncomingMessage, data?: unknown];

interface KvItem {
  readonly Key: string;
  readonly Value?: string | null;
  readonly CreateIndex: number;
  readonly ModifyIndex: number;
  readonly Session?: string;
  readonly Flags?: number;
}

const originLimit = 2 ** 40;

/**
 * `Flags` holds an origin plus this offset, so that the small numbers that other tools put there are not taken for one. It depends
 * on the value, because Consul's web page keeps the flags when a value is edited.
 */
function originOffset(value: string): number {
  return 2 ** 52 + (createHash('sha256').update(value).digest().readUInt16BE() >> 4) * originLimit;
}

/**
 * The answer to a recursed read. Whatever is not Consul's own "here they are" or "there are none" is an error: taken for
 * an empty prefix, a proxy's page would make every key of the cluster vanish.
 */
export function prefixRead([response, data]: Answer): PrefixRead {
  const index = Number(response.headers['x-consul-index']);
  if (!Number.isSafeInteger(index) || index < 0)
    throw new ConsulError(
      'cannot read the keys: the response has no X-Consul-Index header, so it is not from Consul',
      null,
    );
  if (response.statusCode === 404) return { index, entries: [] };
  if (!Array.isArray(data)) throw new ConsulError('cannot read the keys: the response is not a list of keys', null);
  return { index, entries: (data as readonly KvItem[]).map(kvEntry) };
}

interface HealthItem {
  readonly Service: { readonly ID: string };
  readonly Checks: readonly { readonly CheckID: string; readonly Status: string }[];
}

export function instanceIds([, data]: Answer): readonly string[] {
  return (data as readonly HealthItem[]).map(({ Service }) => Service.ID);
}

/** A member that has moved leaves an instance with the same ID on its former node. */
export function failedInstances([response, data]: Answer): FailedInstances {
  const hasFailed = ({ Checks }: HealthItem): boolean =>
    Checks.some(({ CheckID, Status }) => CheckID === 'serfHealth' && Status === 'critical');
  const byId = Map.groupBy(data as readonly HealthItem[], ({ Service }) => Service.ID);
  const ids = [...byId].filter(([, items]) => items.every(hasFailed)).map(([id]) => id);
  return { index: Number(response.headers['x-consul-index']) || 0, ids };
}

/** What a Consul agent reports about itself, as far as slotkeeper needs it. */
export interface AgentSetup {
  /** Its address for other hosts; null = it does not report one. */
  readonly address: string | null;
  /** The datacenter of a client agent; null = it is a server, or does not report one. */
  readonly clientOf: string | null;
  /** Whether it leaves its cluster when it is stopped, and its node's sessions end. */
  readonly leavesOnTerminate: boolean;
  /** Null = unknown. A client agent does not know the setting of the servers. */
  readonly raftMultiplier: number | null;
  /** The time for which clients may cache the DNS answers for that service. */
  readonly serviceTtlSeconds: (service: string) => number;
}

interface AgentSelf {
  readonly Member?: { readonly Addr?: string } | null;
  readonly DebugConfig?: {
    readonly LeaveOnTerm?: boolean;
    readonly ServerMode?: boolean;
    readonly Datacenter?: string;
    readonly ConsulRaftElectionTimeout?: string;
    readonly DNSServiceTTL?: Readonly<Record<string, string>> | null;
  } | null;
}

/** The answer to `/v1/agent/self`. */
export function agentSetup([, data]: Answer): AgentSetup {
  const { Member, DebugConfig } = (data ?? {}) as AgentSelf;
  const ttls = DebugConfig?.DNSServiceTTL ?? {};
  // Consul reports only the product of the multiplier and a base of one second, which is shorter in development mode.
  const electionTimeout = DebugConfig?.ServerMode === true ? DebugConfig.ConsulRaftElectionTimeout : undefined;
  return {
    raftMultiplier: electionTimeout === undefined ? null : Math.ceil(secondsOf(electionTimeout)),
    clientOf: DebugConfig?.ServerMode === false ? (DebugConfig.Datacenter ?? null) : null,
    address: Member?.Addr ?? null,
    leavesOnTerminate: DebugConfig?.LeaveOnTerm ?? false,
    serviceTtlSeconds: (service) => secondsOf(ttls[service] ?? ttls['*'] ?? '0s'),
  };
}

/** Go's way to write a duration: `1m30s`, `500ms`. */
function secondsOf(duration: string): number {
  const units: Readonly<Record<string, number>> = { h: 3600, m: 60, s: 1, ms: 0.001 };
  const parts = [...duration.matchAll(/([\d.]+)(ms|h|m|s)/g)];
  return parts.reduce((sum, [, count, unit = 's']) => sum + Number(count) * (units[unit] ?? 0), 0);
}

function kvEntry(item: KvItem): KvEntry {
  const { Flags: flags = 0 } = item;
  const origin = flags === 0 ? 0 : flags - originOffset(item.Value ?? '');
  return {
    key: item.Key,
    value: item.Value ?? null,
    createIndex: item.CreateIndex,
    modifyIndex: item.ModifyIndex,
    session: item.Session ?? null,
    ...(origin > 0 && origin < originLimit ? { origin } : {}),
  };
}

/** Where the keys are in Consul Enterprise. */
export type Tenant = Pick<ConsulEndpoint, 'enterpriseNamespace' | 'partition'>;

/**
 * An operation as `/v1/txn` takes it: values in base64. Unlike the other endpoints, it ignores the namespace and the partition in
 * the URL. The package's types want a form that Consul does not take.
 */
export function txnOperation(
  operation: TxnOperation,
  { enterpriseNamespace, partition }: Tenant,
): { readonly verb: string; readonly key: string } {
  const kv = {
    Verb: operation.verb,
    Key: operation.key,
    ...(enterpriseNamespace === undefined ? {} : { Namespace: enterpriseNamespace }),
    ...(partition === undefined ? {} : { Partition: partition }),
    ...('value' in operation ? { Value: Buffer.from(operation.value, 'utf8').toString('base64') } : {}),
    ...('session' in operation ? { Session: operation.session } : {}),
    ...('index' in operation ? { Index: operation.index } : {}),
    ...('origin' in operation ? { Flags: originOffset(operation.value) + operation.origin } : {}),
  };
  return { KV: kv } as unknown as { readonly verb: string; readonly key: string };
}

export function txnDone([, data]: Answer): TxnResult {
  const results = (data as { readonly Results?: readonly { readonly KV?: KvItem }[] | null } | undefined)?.Results;
  if (results === undefined)
    throw new ConsulError('cannot write to Consul: the response is not a transaction result', null);
  const items = (results ?? []).flatMap(({ KV }) => KV ?? []);
  return { kind: 'done', entries: items.map(kvEntry) };
}

/** Consul's "nothing was changed" (409); null when the error is another one. */
export function txnRefusal({ message, statusCode }: ConsulError): TxnResult | null {
  const dead = /invalid session/i.test(message);
  // A missing right is also reported as 409, but reading the keys again does not help then.
  if (/permission denied/i.test(message)) return null;
  if (statusCode !== 409 && !(dead && statusCode === 500)) return null;
  return { kind: 'refused', why: message, dead };
}

/** `NodeChecks` and `ServiceChecks` (Consul 1.7+) instead of `Checks`: an empty list then means none, not serfHealth. */
export function sessionBody(spec: SessionSpec): object {
  return {
    Name: spec.name,
    ...(spec.node === undefined ? {} : { Node: spec.node.name }),
    TTL: `${spec.ttlSeconds}s`,
    LockDelay: `${spec.lockDelaySeconds}s`,
    Behavior: spec.behavior,
    NodeChecks: spec.nodeChecks,
    ServiceChecks: spec.serviceChecks.map((id) => ({ ID: id })),
  };
}

export function sessionId(response: IncomingMessage & { readonly body?: unknown }): string {
  const id = (response.body as { readonly ID?: unknown } | undefined)?.ID;
  if (typeof id !== 'string' || id === '')
    throw new ConsulError('cannot create a session: the response has no ID', null);
  return id;
}

export function serviceBody(service: ServiceSpec): object {
  return {
    ID: service.id,
    Name: service.name,
    Tags: service.tags,
    Port: service.port,
    ...(service.address === null ? {} : { Address: service.address }),
    Checks: service.checks.map(checkBody),
  };
}

function checkBody(check: CheckSpec): object {
  if (check.kind === 'ttl')
    return {
      CheckID: check.id,
      Name: check.name,
      TTL: `${check.ttlSeconds}s`,
      Status: check.initialStatus,
      Notes: check.notes,
    };
  return {
    CheckID: check.id,
    Notes: check.notes,
    Name: check.name,
    HTTP: check.url,
    Method: check.method,
    Interval: `${check.intervalSeconds}s`,
    Timeout: `${check.timeoutSeconds}s`,
    ...(check.initialStatus === undefined ? {} : { Status: check.initialStatus }),
    TLSSkipVerify: check.tlsSkipVerify,
    ...(check.tlsServerName === null ? {} : { TLSServerName: check.tlsServerName }),
    ...(check.deregisterAfterSeconds === null
      ? {}
      : { DeregisterCriticalServiceAfter: `${check.deregisterAfterSeconds}s` }),
  };
}

/** Consul up to 1.8 answers 500 for a check that it does not know, later versions 404. */
export function isUnknownCheck({ message, statusCode }: ConsulError): boolean {
  if (statusCode === 404) return true;
  return statusCode === 500 && /does not have associated TTL|unknown check/i.test(message);
}
