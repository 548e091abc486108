import { setTimeout as delay } from 'node:timers/promises';
import { assess } from '../../../src/cluster/assessment.ts';
import type { ClusterKeys, SlotHistoryEntry } from '../../../src/domain/cluster.ts';
import type { Consumer } from '../../demo/consumer.ts';
import type { LoggedRow, WriteLog } from '../../demo/write-log.ts';
import type { SandboxCluster } from '../../sandbox/cluster.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { askAgent, timeoutMs } from '../cluster-state.ts';
import { eventually } from '../eventually.ts';
import { slowdown } from '../slowdown.ts';
import type { Allowance, Evidence, Failover, Prediction, PrimarySample, Reports, WritableRun } from './evidence.ts';
import { notChecked } from './finding.ts';
import { checkReportsAgree, commandDifferences, promisingSamples } from './health-checks.ts';
import { agentKeys, reportsOf, type Printed } from './reports.ts';
import { consumerEvidence, rowsOnPrimary, writePeriods } from './traffic.ts';
import { failuresOf, judge, type Check, type Verdict } from './verdict.ts';
import { Witness, type Probe, type SlotListener } from './witness.ts';
import { overlapping } from './write-checks.ts';

export interface Terms extends Allowance {
  /** Checks that fail the test if they have no evidence. */
  readonly required?: readonly Check[];
  /** Checks that the test violates on purpose, each with the reason. They are reported as not checked. */
  readonly exempt?: Readonly<Partial<Record<Check, string>>>;
  /** How long consumers and `slot_history` may take to catch up after the test. */
  readonly catchUpMs?: number;
}

export interface Ruling {
  readonly verdict: Verdict;
  readonly failures: readonly string[];
}

interface Table {
  readonly log: WriteLog;
  readonly acknowledged: readonly LoggedRow[];
  readonly kept: ReadonlySet<number>;
}

interface Kill {
  readonly predicted: Prediction;
  readonly primary: string;
  readonly atMs: number;
  readonly timeline: number;
}

/** The write budget is three times the default `ttl`: a takeover after a lost host, on a loaded machine. */
const defaults = { withoutWritesMs: 90_000, takeoverSlackMs: 15_000, catchUpMs: 60_000 };

/** Later evidence cannot make these pass. */
const finalChecks: readonly Check[] = ['oneWritable', 'rowsKept', 'writeBudget', 'slotsSurvive', 'reportsAgree'];

/** The reports are read one after the other, so they may differ while the cluster changes. A restarted agent can leave its check as it is for 30 s. */
const reportsSettleMs = 45_000;

/** The rows whose loss an earlier verdict has covered, perhaps that of another site. */
const coveredLosses = new WeakSet<LoggedRow>();

/** The referee of each open cluster. `setup.ts` maintains it. */
export const referees = new Map<SandboxCluster['members'], Referee>();

export function refereeOf({ members }: SandboxCluster): Referee {
  const referee = referees.get(members);
  if (referee === undefined)
    throw new Error('this cluster has no referee: it is closed, or verdict/setup.ts is not loaded');
  return referee;
}

/** Collects the evidence about one sandbox cluster, and judges it test by test. */
export class Referee {
  readonly writers = new Set<WriteLog>();
  readonly consumers = new Set<Consumer>();
  readonly promotedByTest = new Set<PostgresServer>();
  /** The terms for every test of this cluster. */
  standingTerms: Terms = {};
  readonly #cluster: SandboxCluster;
  readonly #servers: readonly PostgresServer[];
  #witness: Witness;
  #terms: Terms = {};
  #kills: Kill[] = [];
  #sinceMs = performance.now();
  #primaries: PrimarySample[] = [];
  #promisedBy: string | null = null;
  readonly #printed: Printed = new Map();

  readonly #sample: SlotListener = (server, slots) => {
    if (server === this.#promisedBy) return;
    this.#promisedBy = null;
    const sample: PrimarySample = { server, slots, health: null };
    this.#primaries.push(sample);
    // Without an answer the health stays unknown.
    void agentKeys(this.#cluster).then(
      (keys) => {
        const { health, outlook } = assess(keys);
        // Every report names these as unprotected.
        Object.assign(sample, { health, slots: slots.filter((slot) => !outlook.excluded.includes(slot)) });
      },
      () => undefined,
    );
  };

  constructor(cluster: SandboxCluster) {
    this.#cluster = cluster;
    this.#servers = [...cluster.members.values()].map(({ server }) => server);
    this.#witness = new Witness(this.#servers, 'passive', this.#sample);
  }

  beginTest(): void {
    this.#sinceMs = performance.now();
    this.#terms = {};
    this.#kills = [];
    // A test may begin with its fault, so the samples of the present primary stay.
    const present = this.#primaries.at(-1)?.server;
    this.#primaries = this.#primaries.slice(this.#primaries.findLastIndex(({ server }) => server !== present) + 1);
  }

  /** Sets terms for the current test. */
  expect(terms: Terms): void {
    this.#terms = { ...this.#terms, ...terms };
  }

  /**
   * Waits until the health promises that the slots survive, and takes no further sample of this primary. The health of a sample
   * is read after its slots, so a sample during the fault would show the fault instead of the promise.
   */
  async takePromise(): Promise<void> {
    const promised = await eventually(
      () => {
        const answered = this.#primaries.slice(0, this.#primaries.findLastIndex(({ health }) => health !== null) + 1);
        const last = answered.slice(-promisingSamples);
        return last.length === promisingSamples && last.every(({ health }) => health === 'ok') && answered;
      },
      { what: 'the health to stay OK', timeoutMs },
    );
    this.#primaries = promised;
    this.#promisedBy = promised.at(-1)?.server ?? null;
  }

  /** Changes how writable servers are detected. Call it before the fault: the runs seen so far are discarded. */
  probeWith(probe: Probe): void {
    if (probe === this.#witness.probe) return;
    this.#witness.stop();
    this.#witness = new Witness(this.#servers, probe, this.#sample);
  }

  /**
   * Waits until an agent names a successor, then kills the primary and its agent. The verdict compares the outcome. A standby
   * reports that it can lead only after it has read `sync`, so the outlook follows that key with a delay.
   */
  async killPrimary(primary: string, asked: string = primary): Promise<Prediction> {
    const { agent, server } = this.#cluster.member(primary);
    const timeline = (await this.#cluster.read()).members.get(primary)?.value?.timeline ?? Infinity;
    const predicted = await eventually(
      async () => {
        const outlook = await askAgent<Prediction>(this.#cluster.member(asked), '/failover-outlook');
        if (outlook.successor === null) throw new Error(JSON.stringify(outlook));
        return outlook;
      },
      { what: `${asked} to name a successor`, timeoutMs },
    );
    this.#kills.push({ predicted, primary, timeline, atMs: performance.now() });
    await Promise.all([agent.kill(), server.kill()]);
    return predicted;
  }

  /** The periods in which servers were writable during the current test. */
  runs(): readonly WritableRun[] {
    return this.#witness.runs(this.#sinceMs);
  }

  /** Judges the current test. It waits only while a check fails that later evidence can still satisfy. */
  async rule(): Promise<Ruling> {
    const terms = { ...defaults, ...this.standingTerms, ...this.#terms };
    const limits = {
      withoutWritesMs: terms.withoutWritesMs * slowdown(),
      takeoverSlackMs: terms.takeoverSlackMs * slowdown(),
    };
    // With two sites, a writer belongs to the one that accepted its last row.
    const logs = [...this.writers].filter(({ rows }) => this.#servers.some(({ port }) => port === rows.at(-1)?.port));
    const writes = logs.flatMap((log) => writePeriods(log, this.#sinceMs));
    const needsReports = terms.required?.includes('reportsAgree') === true;
    if (needsReports) this.#printed.clear();
    const reports = terms.exempt?.reportsAgree === undefined ? await this.#settledReports(needsReports) : undefined;
    const deadlineMs = performance.now() + terms.catchUpMs;
    let tables: readonly Table[] = [];
    for (;;) {
      if (tables.length < logs.length) tables = (await Promise.all(logs.map((log) => this.#read(log)))).flat();
      const keys = await this.#cluster.read().catch(() => null);
      const evidence = {
        ...this.#evidence(tables, keys, terms),
        writes,
        ...(reports === undefined ? {} : { reports }),
      };
      const lostRows = terms.lostRows ?? (this.#mayLoseRows(tables, keys) ? Infinity : 0);
      const verdict = this.#withExemptions(judge(evidence, { ...terms, ...limits, lostRows }), terms);
      const failures = failuresOf(verdict, terms.required);
      const isFinal = finalChecks.some((check) => verdict[check].result === 'failed');
      if (failures.length === 0 || isFinal || performance.now() > deadlineMs) {
        for (const { acknowledged, kept } of tables)
          for (const row of acknowledged) if (!kept.has(row.id)) coveredLosses.add(row);
        return { verdict, failures };
      }
      await delay(200);
    }
  }

  stop(): void {
    this.#witness.stop();
  }

  /** `areRequired`: ask again if no agent has answered in time. */
  async #settledReports(areRequired: boolean): Promise<Reports | undefined> {
    const deadlineMs = performance.now() + reportsSettleMs * slowdown();
    for (;;) {
      const reports = await reportsOf(this.#cluster, this.#printed);
      if (reports !== undefined) {
        const { status, doctor, metric } = reports;
        if (commandDifferences(reports).length === 0 && status.health === metric)
          this.#printed.set(metric, { status, doctor });
      }
      const isSettled = reports === undefined ? !areRequired : checkReportsAgree({ reports }).result === 'passed';
      if (isSettled || performance.now() > deadlineMs) return reports;
      await delay(1_000);
    }
  }

  async #read(log: WriteLog): Promise<readonly Table[]> {
    const acknowledged = log.rows.filter((row) => !coveredLosses.has(row));
    const kept = await rowsOnPrimary(this.#servers, log);
    return kept === null ? [] : [{ log, acknowledged, kept }];
  }

  #evidence(tables: readonly Table[], keys: ClusterKeys | null, { required = [] }: Terms): Evidence {
    const history = keys === null ? null : keys.slotHistory === null ? [] : keys.slotHistory.value;
    return {
      runs: this.runs(),
      primaries: this.#primaries,
      tables: tables.map(({ log, acknowledged, kept }) => {
        const readers = [...this.consumers].filter((consumer) => consumer.reads(log.table));
        return { acknowledged, kept, consumers: readers.map((consumer) => consumerEvidence(consumer, log.rows)) };
      }),
      failovers: this.#kills.map((kill) => this.#outcomeOf(kill, history ?? [])),
      ...(history === null ? {} : { gaps: history.flatMap(({ gaps }) => gaps) }),
      // Patroni and older agents do not record what a consumer read in the primary's last moment, so a test must ask for this check.
      ...(history !== null && required.includes('undoneRecorded')
        ? {
            undone: history.flatMap(({ undone = [] }) => undone),
            unverified: history.flatMap(({ unverified }) => unverified?.slots ?? []),
          }
        : {}),
    };
  }

  #outcomeOf({ predicted, primary, atMs, timeline }: Kill, history: readonly SlotHistoryEntry[]): Failover {
    const next = this.runs().find((run) => run.server !== primary && run.firstAnsweredAtMs > atMs);
    if (next === undefined) return { predicted, successor: null };
    const outcome: Failover = {
      predicted,
      successor: next.server,
      took: { ms: next.firstAnsweredAtMs - atMs, after: 'host' },
    };
    const entry = history.find((each) => each.leader === next.server && each.timeline > timeline);
    if (entry === undefined) return outcome;
    const ready = entry.slots.filter(({ verdict }) => verdict.kind === 'ready').map(({ slot }) => slot);
    // A slot that is still lost has an open gap from an earlier failover.
    const earlier = history.slice(0, history.indexOf(entry)).flatMap(({ gaps }) => gaps);
    const open = earlier.filter(({ slot, to }) => to === null && !entry.slots.some((each) => each.slot === slot));
    return { ...outcome, slots: { withGap: [...entry.gaps, ...open].map(({ slot }) => slot), ready } };
  }

  /** Without synchronous mode, rows may be lost if the server that acknowledged them was replaced as the primary. */
  #mayLoseRows(tables: readonly Table[], keys: ClusterKeys | null): boolean {
    const wasReplaced = ({ port, sentAtMs }: LoggedRow): boolean => {
      const name = this.#servers.find((server) => server.port === port)?.name;
      // Replication from another site is asynchronous in any mode.
      if (name === undefined) return true;
      if (keys?.config?.value?.lead.synchronousMode === true) return false;
      const hasOtherLeader = keys?.leader != null && keys.leader.value !== name;
      return hasOtherLeader || this.#witness.runs(sentAtMs).some(({ server }) => server !== name);
    };
    return tables.every(({ acknowledged, kept }) => acknowledged.every((row) => kept.has(row.id) || wasReplaced(row)));
  }

  #withExemptions(verdict: Verdict, { exempt }: Terms): Verdict {
    const promoted = this.#servers.filter((server) => this.promotedByTest.has(server)).map(({ name }) => name);
    const pairs = overlapping(this.runs());
    const isOwnDoing = pairs.length > 0 && pairs.every(([, later]) => promoted.includes(later.server));
    const reasons = { ...(isOwnDoing ? { oneWritable: 'the test itself promoted a second primary' } : {}), ...exempt };
    return {
      ...verdict,
      ...Object.fromEntries(Object.entries(reasons).map(([check, why]) => [check, notChecked(why)])),
    };
  }
}
