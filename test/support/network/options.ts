import type { Pace } from './writer.ts';

/**
 * - `stream`: a pgoutput client behind `slotkeeper connect` that resumes from its own position.
 * - `direct`: a pgoutput client that follows the writer, so it works with any agent. It resumes from the slot's position.
 * - `subscription`: a PostgreSQL subscriber, which resumes from its replication origin. In a secure lab it uses Consul DNS.
 * - `recvlogical`: pg_recvlogical with a host list and TCP timeouts. It resumes from the slot's position.
 * - `recipe`: the same with exactly the connection options of docs/consumers/pg_recvlogical.sh.
 * - `haproxy`, `psycopg2`, `debezium`: the other samples in that folder, in a lab that is not secure.
 */
export type ConsumerName =
  'stream' | 'direct' | 'subscription' | 'recvlogical' | 'recipe' | 'haproxy' | 'psycopg2' | 'debezium';

export interface LabOptions {
  /** Where the three Consul servers are: on the database hosts, or on their own with a client agent beside each database. */
  readonly layout: 'colocated' | 'apart';
  readonly agent: 'slotkeeper' | 'patroni';
  /** The `dist/bin.js` of another build, for the agents until they are upgraded. */
  readonly agentBin?: string;
  readonly major: number;
  /** Consul's ACLs and DNS, and TLS for Consul, REST and PostgreSQL. */
  readonly secure: boolean;
  readonly synchronous: boolean;
  /** `synchronous_mode: quorum`; overrides `synchronous`. */
  readonly quorum: boolean;
  readonly failsafe: boolean;
  /** Members archive to a shared folder and restore from it. */
  readonly archiving: boolean;
  /** Members archive, and a base backup is taken at the start. With `archiving`, it is their first replica method. */
  readonly backup: boolean;
  /** The agents address each other, the servers and Consul by names that the lab's name server resolves. */
  readonly byName: boolean;
  /** The agents of this build run from a copy whose wall clock can be stepped. */
  readonly steppingClock: boolean;
  readonly maxSlotWalKeepSize: string;
  readonly maxReplicationSlots: number;
  /** Each has a slot of the same name. */
  readonly consumers: readonly ConsumerName[];
  readonly pace: Pace;
  /** MB of WAL per second that a second writer adds, in a database without slots; null = there is none. */
  readonly walRate: number | null;
  /** Further top-level settings of the cluster's configuration. */
  readonly dcs: Readonly<Record<string, unknown>>;
  /** Consul's `raft_multiplier`; null leaves the default. */
  readonly raftMultiplier: number | null;
  /** Sets Consul's `min_quorum`, so that its autopilot does not remove a server that is cut off. */
  readonly keepsConsulServers: boolean;
}

export const defaultOptions: LabOptions = {
  layout: 'colocated',
  agent: 'slotkeeper',
  major: 18,
  secure: false,
  synchronous: false,
  quorum: false,
  failsafe: false,
  archiving: false,
  backup: false,
  byName: false,
  steppingClock: false,
  maxSlotWalKeepSize: '-1',
  maxReplicationSlots: 200,
  consumers: ['stream', 'subscription', 'recvlogical'],
  pace: { pauseMs: 100, retryMs: 250 },
  walRate: null,
  dcs: {},
  raftMultiplier: null,
  keepsConsulServers: false,
};
