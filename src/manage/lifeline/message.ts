import { uptime } from 'node:os';
import { sleeplessClock } from '../../base/clock.ts';
import type { TxnOperation } from '../../consul/port.ts';
import type { ConsulEndpoint, ConsulSecrets } from '../../consul/request.ts';
import type { Guard } from '../../domain/lead.ts';
import type { ProcessIdentity } from '../../process/process-table.ts';

/** How Consul is reached to give the leader key back. */
export interface ConsulAccess extends ConsulEndpoint {
  /** The secrets that the agent uses; absent = only the configured ones are tried. */
  readonly inUse?: ConsulSecrets;
}

/** The machine's watchdog: it resets the machine when nothing has fed it in time. */
export interface WatchdogSettings {
  /** `required`: no server may accept writes without it. */
  readonly mode: 'off' | 'automatic' | 'required';
  readonly device: string;
  /** In seconds; -1 = half of the short lease. */
  readonly safetyMargin?: number;
}

/** The first message to a lifeline. */
export interface LifelineOrder {
  readonly dataDir: string;
  /** The full names of the keys that are given back once the server is stopped. */
  readonly leaderKey: string;
  readonly memberKey: string;
  /** Written in one transaction with the release of the leader key. */
  readonly withRelease?: readonly TxnOperation[];
  readonly consul: ConsulAccess;
  /** Whether a server that accepts no writes is given up as soon as its agent has been dead for two seconds. */
  readonly fastFailover: boolean;
  readonly watchdog: WatchdogSettings;
  readonly agent: ProcessIdentity | null;
}

/** From the agent, over the lifeline's standard input, one JSON object a line. `deadlineMs` counts like `machineMs`. */
export type Request =
  | { readonly kind: 'begin'; readonly order: LifelineOrder }
  /** The agent ends, and another one is about to take over: its absence is no reason to stop the server. */
  | { readonly kind: 'await_successor' }
  /** Replaces `consul` of the order after a rotation. */
  | { readonly kind: 'consul'; readonly consul: ConsulAccess }
  | { readonly kind: 'guard'; readonly number: number; readonly guard: Guard };

/** To the agent, over its standard output. */
export type Reply =
  /** The guard of that number is in force. */
  | { readonly kind: 'in_force'; readonly number: number }
  | { readonly kind: 'refused'; readonly number: number; readonly why: string }
  /** The wall clock has jumped ahead, and the guard ends soon unless the agent renews its lease. */
  | { readonly kind: 'clock_jumped' }
  /** The lifeline has started, and can take a guard. */
  | { readonly kind: 'ready' }
  /** For the log. */
  | ({ readonly kind: 'said'; readonly text: string } & NoticeFacts);

export interface NoticeFacts {
  /** The server was to be fenced, but was not running. */
  readonly wasDown?: boolean;
  /** It has stopped a running server. */
  readonly hasFenced?: boolean;
}

/** The monotonic clock of the machine, in milliseconds since its start: every process of it reads the same one. */
export const machineMs = sleeplessClock(
  () => Number(process.hrtime.bigint()) / 1e6,
  () => uptime() * 1_000,
);

/** Splits the input into lines, and calls `take` with the parsed JSON of each. */
export function eachMessage(take: (message: unknown) => void): (chunk: string) => void {
  let rest = '';
  return (chunk) => {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) take(JSON.parse(line));
  };
}

export function asLine(message: Request | Reply): string {
  return `${JSON.stringify(message)}\n`;
}
