import type { Upstream } from './lead.ts';

/** What Consul says about the server behind a source's address. Another server may answer there by now. */
export interface SourceIdentity {
  readonly systemIdentifier: string;
  /** The leader's timeline. A primary on any other is not the leader. Null = not known. */
  readonly primaryTimeline: number | null;
}

/** A server whose data replaces the data here, or decides whether that has diverged. */
export interface DataSource extends Upstream {
  /** Absent = the cluster has no system identifier yet. */
  readonly expected?: SourceIdentity;
}
