import type { LabOptions } from './options.ts';

export interface TableRow {
  readonly name: string;
  readonly event: string;
  readonly scenario: string;
  readonly options?: Partial<LabOptions>;
  /** Each agent's own settings. */
  readonly dcs?: Readonly<Record<LabOptions['agent'], LabOptions['dcs']>>;
}

export const fastestSettings = {
  slotkeeper: { failover_timeout: 5 },
  patroni: { ttl: 20, loop_wait: 1, retry_timeout: 3 },
};

const synchronous = { synchronous: true };

/** The events for which slotkeeper is compared with Patroni. */
export const tableRows: readonly TableRow[] = [
  { name: 'power-off', event: "the leader's host loses power", scenario: 'power-off' },
  {
    name: 'power-off-fast',
    event: 'the same, with the fastest settings',
    scenario: 'power-off',
    dcs: fastestSettings,
  },
  { name: 'power-off-both', event: 'that host also led Consul', scenario: 'power-off-both' },
  { name: 'consul-election', event: 'Consul elects a leader', scenario: 'consul-leader-off' },
  { name: 'cut-off', event: 'the leader is cut off for 8 s', scenario: 'blip:8' },
  {
    name: 'cut-off-min-quorum',
    event: "the same, with Consul's min_quorum",
    scenario: 'blip:8',
    options: { keepsConsulServers: true },
  },
  { name: 'loss', event: '20% packet loss for 45 s', scenario: 'loss:20:45' },
  { name: 'standby-off', event: "the synchronous standby's host dies", scenario: 'standby-off', options: synchronous },
  {
    name: 'standby-off-quorum',
    event: 'the same, with quorum commit',
    scenario: 'standby-off',
    options: { quorum: true },
  },
  {
    name: 'cut-replication',
    event: 'replication is silently cut, synchronous mode',
    scenario: 'cut-standbys:15',
    options: synchronous,
  },
];
