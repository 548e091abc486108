import { ignoreElements, NEVER, type Observable, tap } from 'rxjs';
import { watchPrefix } from '../../agent/watch/prefix.ts';
import type { Clock } from '../../base/clock.ts';
import type { HostPort } from '../../config/address.ts';
import { decodeDynamicConfig } from '../../config/dynamic.ts';
import type { ScopeKeys } from '../../consul/keys.ts';
import type { ConsulPort } from '../../consul/port.ts';
import { askMember, type MemberAccess, MemberError } from '../../peer/member-rest.ts';
import { holdMs, watchClusterState } from './cluster-state.ts';
import { withDemotion } from './demotion.ts';
import { directionOf, type TargetRole } from './direction.ts';
import { type Forwarder, openForwarder, type Say } from './forwarder.ts';

/** A port, and whether it leads to the primary or to a standby. */
export interface ListenPort {
  readonly listen: HostPort;
  readonly purpose: TargetRole;
}

export interface ConnectOptions {
  readonly ports: readonly ListenPort[];
  readonly consul: Pick<ConsulPort, 'readPrefix'>;
  readonly keys: ScopeKeys;
  /** How to reach the members' REST interfaces. */
  readonly rest: MemberAccess;
  /** How long a connection waits for a server that it may go to. */
  readonly waitMs: number;
  readonly clock: Clock;
  readonly random: () => number;
  readonly say: Say;
}

export interface Connect {
  /** Forwards connections for as long as it is subscribed to. Emits nothing, never completes, errors on a bug only. */
  readonly run$: Observable<never>;
  readonly close: () => Promise<void>;
}

/** Listens on every port, or on none: rejects when one of them is taken. */
export async function openConnect(options: ConnectOptions): Promise<Connect> {
  const { ports, consul, keys, rest, waitMs, clock, random, say } = options;
  const forwarders: { readonly purpose: TargetRole; readonly forwarder: Forwarder }[] = [];
  const close = async (): Promise<void> => {
    await Promise.all(forwarders.map(({ forwarder }) => forwarder.close()));
  };
  try {
    for (const { listen, purpose } of ports)
      forwarders.push({ purpose, forwarder: await openForwarder({ listen, purpose, waitMs, clock, say }) });
  } catch (error) {
    await close();
    throw error;
  }
  const words$ = watchPrefix({
    ...{ consul, keys, clock, random },
    decodeConfig: (raw) => decodeDynamicConfig(raw),
    doubt$: NEVER,
    waitMs: holdMs,
    overdueMs: 1_000,
  });
  const isPrimary = (apiUrl: string, signal: AbortSignal): Promise<boolean | null> => saysPrimary(rest, apiUrl, signal);
  const states$ = watchClusterState({ words$, isPrimary, clock });
  const run$ = withDemotion(states$, (apiUrl, name) => saysStandby(rest, apiUrl, name), clock).pipe(
    tap((state) => {
      for (const { purpose, forwarder } of forwarders) forwarder.direct(directionOf(state, purpose));
    }),
    ignoreElements(),
  );
  return { run$, close };
}

const answerWithinMs = 1_000;

/** The answer of `/primary`, as for a load balancer; null = none. */
async function saysPrimary(rest: MemberAccess, apiUrl: string, signal: AbortSignal): Promise<boolean | null> {
  try {
    const request = { method: 'GET', path: '/primary', timeoutMs: answerWithinMs } as const;
    return (await askMember(rest, apiUrl, request, signal)).status === 200;
  } catch (error) {
    if (error instanceof MemberError) return null;
    throw error;
  }
}

/** Only the role counts: `/primary` also fails on a working primary, for example while its agent starts. Null = no answer. */
async function saysStandby(rest: MemberAccess, apiUrl: string, name: string): Promise<boolean | null> {
  try {
    const request = { method: 'GET', path: '/primary', timeoutMs: answerWithinMs } as const;
    const { text } = await askMember(rest, apiUrl, request, new AbortController().signal);
    const status = JSON.parse(text) as { role?: unknown; state?: unknown; patroni?: { name?: unknown } | null } | null;
    // A loopback address in the key leads to the agent on this host instead.
    if (status?.patroni?.name !== name) return null;
    return status.role === 'demoted' || (status.role === 'replica' && status.state === 'running');
  } catch (error) {
    if (error instanceof MemberError || error instanceof SyntaxError) return null;
    throw error;
  }
}
