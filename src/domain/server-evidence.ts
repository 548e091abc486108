// What can be learned about a server that has no agent, or that does not run.

import type { Lsn } from './lsn.ts';
import type { Role } from './server.ts';

/** The result of connecting to a server on another host. */
export type ServerAnswer =
  | { readonly kind: 'primary'; readonly systemIdentifier: string | null }
  | { readonly kind: 'standby'; readonly systemIdentifier: string | null; readonly position: Lsn }
  /** PostgreSQL has replied, but not with its role. Whatever the error is, open sessions may still commit. */
  | { readonly kind: 'error' }
  /** The host accepts the connection, but sends nothing: the postmaster hangs, or a proxy has lost its server. */
  | { readonly kind: 'mute' }
  | { readonly kind: 'none' };

/** By name. */
export type Answers = ReadonlyMap<string, ServerAnswer['kind']>;

/** What is known of another server, the strongest evidence first. `wal`: it gives no answer, but a stream from it is alive. */
export const heardKinds = ['primary', 'standby', 'wal', 'error', 'none'] as const;

export type Heard = (typeof heardKinds)[number];

/** This standby's stream from a server that it has asked. */
export type StreamFrom = 'none' | 'idle' | 'arriving';

/**
 * A receiver reports an idle stream from a dead host too. But such a host accepts no connection, and a living one closes the
 * stream when its server ends.
 */
export function heardFrom(answer: ServerAnswer['kind'], stream: StreamFrom): Heard {
  if (answer === 'primary' || answer === 'standby') return answer;
  if (stream === 'arriving') return 'wal';
  if (answer === 'mute') return stream === 'idle' ? 'wal' : 'none';
  return answer;
}

/** An address may have passed to a server of another cluster. Null = that identifier is unknown. */
export function withinCluster(answer: ServerAnswer, systemIdentifier: string | null): ServerAnswer {
  const theirs = 'systemIdentifier' in answer ? answer.systemIdentifier : null;
  const isForeign = theirs !== null && systemIdentifier !== null && theirs !== systemIdentifier;
  return isForeign ? { kind: 'none' } : answer;
}

/** What the data directory of a stopped server holds. */
export interface StoppedData {
  /** The role in which it would start; null = there is no data. */
  readonly role: Role | null;
  readonly systemIdentifier: string | null;
  /** Null = unknown. */
  readonly timeline: number | null;
  /** Where its WAL ends, to within the last record; null = unknown. */
  readonly end: Lsn | null;
}

/** More than the zeros with which a record usually ends, and less than the smallest transaction. */
export const trailingZeroBytes = 64n;
