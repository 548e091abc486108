import { inspect } from 'node:util';
import pg from 'pg';
import { assess } from '../../../src/cluster/assessment.ts';
import type { ConsulClient } from '../../../src/consul/client.ts';
import { scopeKeys } from '../../../src/consul/keys.ts';
import { type ClusterKeys, leaderName } from '../../../src/domain/cluster.ts';
import { Consumer } from '../../demo/consumer.ts';
import type { WriteLog } from '../../demo/write-log.ts';
import { Writer } from '../../demo/writer.ts';
import { activity } from '../../sandbox/activity.ts';
import { clientOf } from '../../sandbox/consul-client.ts';
import { eventually } from '../eventually.ts';
import { slowdown } from '../slowdown.ts';
import type { PrimarySample } from '../verdict/evidence.ts';
import { agentKeys } from '../verdict/reports.ts';
import { consumerEvidence, writePeriods } from '../verdict/traffic.ts';
import { type Check, failuresOf, judge, summarizeVerdict } from '../verdict/verdict.ts';
import { Witness } from '../verdict/witness.ts';

/** A cluster in containers, by its ports on 127.0.0.1. It has the table, the publication and the slot `orders`. */
export interface Published {
  readonly scope: string;
  readonly consul: number;
  /** PostgreSQL's port, by member. */
  readonly members: Readonly<Record<string, number>>;
  /** A proxy to the primary; without one, clients connect to the leader. */
  readonly primary?: number;
  readonly password?: string;
}

const required: readonly Check[] = ['oneWritable', 'rowsKept', 'missesRecorded', 'writeBudget'];

export function until<T>(what: string, ask: () => Promise<T> | T): Promise<Exclude<T, false | null | undefined>> {
  return eventually(ask, { what, timeoutMs: 300_000, intervalMs: 1_000 });
}

/** Writes to a cluster in containers, consumes its slot, watches its servers, and gives the verdict of development/test-verdict.md. */
export class Observer {
  readonly #cluster: Published;
  readonly #consul: ConsulClient;
  readonly #primaries: PrimarySample[] = [];
  readonly #witness: Witness;
  readonly #writer: Writer;
  readonly #consumer: Consumer;
  #log: WriteLog | null = null;
  #sinceMs = 0;

  constructor(cluster: Published) {
    this.#cluster = cluster;
    this.#consul = clientOf({ host: '127.0.0.1', port: cluster.consul });
    const servers = Object.entries(cluster.members).map(([name, port]) => ({ name, connUrl: () => this.#urlOf(port) }));
    this.#witness = new Witness(servers, 'passive', (server, slots) => {
      const sample: PrimarySample = { server, slots, health: null };
      this.#primaries.push(sample);
      // Without an answer the health stays unknown.
      void this.keys().then(
        (keys) => Object.assign(sample, { health: assess(keys).health }),
        () => undefined,
      );
    });
    const findPrimary = (): Promise<string> => this.#primaryUrl();
    this.#writer = new Writer({ findPrimary, table: 'orders', rowsPerSecond: 2, timeoutMs: 30_000 });
    this.#consumer = new Consumer({ findPrimary, slot: 'orders', publication: 'orders', timeoutMs: 45_000 });
  }

  keys(): Promise<ClusterKeys> {
    return agentKeys({ client: this.#consul, keys: scopeKeys('service', this.#cluster.scope) });
  }

  /** Runs a statement on the primary. */
  async query<Row extends pg.QueryResultRow>(text: string): Promise<readonly Row[]> {
    const connectionString = await this.#primaryUrl();
    const client = new pg.Client({ connectionString, connectionTimeoutMillis: 10_000, query_timeout: 60_000 });
    client.on('error', () => undefined);
    try {
      await client.connect();
      return (await client.query<Row>(text)).rows;
    } finally {
      await client.end();
    }
  }

  /** Waits until the health is OK and `orders` is ready on every standby, and resolves to the leader's name. */
  untilHealthy(): Promise<string> {
    return until('a healthy cluster', async () => {
      const keys = await this.keys();
      const leader = leaderName(keys);
      const { health, concerns } = assess(keys);
      if (health !== 'ok') throw new Error(`${health}: ${inspect(concerns)}`);
      const isReady = (name: string): boolean =>
        name === leader || keys.members.get(name)?.value?.slots.get('orders')?.verdict.kind === 'ready';
      return Object.keys(this.#cluster.members).every(isReady) && leader;
    });
  }

  async startTraffic(): Promise<void> {
    this.#consumer.start();
    await until('the consumer to stream', () => this.#consumer.streaming);
    activity.once('writer', (log) => (this.#log = log));
    this.#writer.start();
    await this.untilDelivered();
    this.#sinceMs = performance.now();
  }

  /** Waits until a row that is written from now on has reached the consumer. */
  async untilDelivered(): Promise<void> {
    const nowMs = performance.now();
    await until('a new row to reach the consumer', () =>
      this.#log?.rows.some(({ id, sentAtMs }) => sentAtMs > nowMs && this.#consumer.arrivedAtMs(id) !== null),
    );
  }

  /** The failed checks for the time since the last verdict. No row may be lost or missed, even in a recorded gap. */
  async failures(withoutWritesMs = 120_000): Promise<readonly string[]> {
    const log = this.#log;
    if (log === null) throw new Error('there is no traffic to judge');
    const acknowledged = [...log.rows];
    await this.untilDelivered();
    const query = 'select id::int from orders where not pg_is_in_recovery()';
    const kept = await until('the rows on the primary', async () => {
      const rows = await this.query<{ id: number }>(query);
      return rows.length > 0 && new Set(rows.map(({ id }) => id));
    });
    const history = (await until('the keys', () => this.keys())).slotHistory?.value ?? [];
    const evidence = {
      runs: this.#witness.runs(this.#sinceMs),
      primaries: this.#primaries,
      tables: [{ acknowledged, kept, consumers: [consumerEvidence(this.#consumer, log.rows)] }],
      gaps: history.flatMap(({ gaps }) => gaps),
      writes: writePeriods(log, this.#sinceMs),
    };
    const verdict = judge(evidence, { withoutWritesMs: withoutWritesMs * slowdown() });
    console.info(`verdict: ${summarizeVerdict(verdict)}; ${verdict.writeBudget.detail}`);
    this.#sinceMs = performance.now();
    return [...failuresOf(verdict, required), ...failuresOf(judge({ tables: evidence.tables }))];
  }

  async stop(): Promise<void> {
    this.#witness.stop();
    await Promise.all([this.#writer.stop(), this.#consumer.stop()]);
  }

  async #primaryUrl(): Promise<string> {
    const { primary, members } = this.#cluster;
    const port = primary ?? members[leaderName(await this.keys()) ?? ''];
    if (port === undefined) throw new Error('there is no leader');
    return this.#urlOf(port);
  }

  #urlOf(port: number): string {
    return `postgres://postgres:${this.#cluster.password ?? ''}@127.0.0.1:${port}/postgres`;
  }
}
