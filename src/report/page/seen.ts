import { writingWithoutConsul } from '../../agent/plan/writing.ts';
import { currentStatus, seesNoKeys } from '../../cluster/members.ts';
import type { Writing } from '../../cluster/outlook.ts';
import { standbyLagIn } from '../../cluster/standby-lag.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { Problem } from '../../domain/problem.ts';
import type { Role } from '../../domain/server.ts';
import type { SlotVerdict } from '../../domain/slot.ts';
import { freshLook } from '../../turn/select.ts';
import type { Contact, Self, View } from '../../turn/view.ts';
import type { Loudness } from '../event/loudness.ts';
import type { AnswerContext } from '../http/answer.ts';

/** What the agent knows, as it is passed to the thread that makes the page. */
export interface Seen {
  readonly self: Pick<Self, 'scope' | 'name' | 'agentVersion' | 'ha'>;
  readonly consul: View['consul'];
  /** Since when nobody leads, as far as this agent has seen it; null = somebody does. */
  readonly unledSinceMs: number | null;
  /** Whether clients can write while Consul is silent. */
  readonly writing: Writing | null;
  readonly postgresql: Contact;
  /** The role of the local server; null = it does not answer. */
  readonly role: Role | null;
  readonly verdicts: readonly SlotVerdict[];
  readonly problems: readonly Problem[];
  /** How operators authenticate before they change something; null = nobody can, so the page offers no changes. */
  readonly access: {
    readonly needsPassword: boolean;
    readonly needsCertificate: boolean;
    /** Whether slotkeeper leads the cluster, and does what Patroni's commands ask for. */
    readonly hasCommands: boolean;
  } | null;
  /** Now, monotonic and since 1970. */
  readonly nowMs: number;
  readonly nowWallMs: number;
}

export function seenOf({ turn: { view, plan }, nowMs, nowWallMs }: AnswerContext, access: Seen['access']): Seen {
  const { scope, name, agentVersion, ha } = view.self;
  const { consul, local, verdicts } = view;
  const self = { scope, name, agentVersion, ha };
  return {
    self,
    consul,
    unledSinceMs: view.memory.lead.vacant?.sinceMs ?? null,
    writing: writingWithoutConsul(view),
    postgresql: local.contact,
    role: freshLook(local)?.role ?? null,
    verdicts,
    problems: plan.problems,
    access,
    nowMs,
    nowWallMs,
  };
}

/** The keys, but only while Consul returns some: older ones do not prove who leads. */
export function currentKeys({ consul }: Pick<Seen, 'consul'>): ClusterKeys | null {
  return consul.contact.kind === 'good' && consul.keys !== null && !seesNoKeys(consul.keys) ? consul.keys : null;
}

/** What the charts are made from, at one moment. All in bytes. */
export interface Sample {
  readonly atWallMs: number;
  /** How far the leader has written; null = not known. */
  readonly written: number | null;
  /** By member: how much of that it has not replayed. */
  readonly lags: ReadonlyMap<string, number>;
  /** By logical slot: the WAL that the leader keeps for it. */
  readonly kept: ReadonlyMap<string, number>;
}

/** A sample has only the slots that retain the most. */
const mostSlots = 200;

export function sampleOf(keys: ClusterKeys | null, atWallMs: number): Sample {
  const status = currentStatus(keys);
  if (keys === null || status === null) return { atWallMs, written: null, lags: new Map(), kept: new Map() };
  const leader = leaderName(keys);
  const lags = [...keys.members.keys()].flatMap((name) => {
    const { replay, furthest } = standbyLagIn(keys, name);
    const lag = replay ?? furthest;
    return name === leader || lag === null ? [] : [[name, Number(lag)] as const];
  });
  const kept = [...retainedBySlot(keys)].sort(([, a], [, b]) => b - a).slice(0, mostSlots);
  return { atWallMs, written: Number(status.optime), lags: new Map(lags), kept: new Map(kept) };
}

/** The bytes of WAL that the leader retains for each logical slot. */
export function retainedBySlot(keys: ClusterKeys): ReadonlyMap<string, number> {
  const status = currentStatus(keys);
  const retained = new Map<string, number>();
  for (const [slot, { restartLsn }] of status?.extras?.logical ?? [])
    if (status !== null && restartLsn !== null) retained.set(slot, Math.max(0, Number(status.optime - restartLsn)));
  return retained;
}

/** A sentence of the log, for people. */
export interface Line {
  readonly atWallMs: number;
  readonly level: Loudness;
  readonly text: string;
  /** The name of the event in the JSON log. */
  readonly code: string;
}

/** A member whose key is gone: Consul drops it with the session of an agent that has died. */
export interface Gone {
  readonly name: string;
  /** Null = unknown. */
  readonly lastSeenWallMs: number | null;
}

/** Everything that the page is made from. */
export interface Shown {
  readonly seen: Seen;
  /** Oldest first. */
  readonly samples: readonly Sample[];
  readonly lines: readonly Line[];
  readonly gone: readonly Gone[];
}
