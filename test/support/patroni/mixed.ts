import { Writer } from '../../demo/writer.ts';
import { describeCluster } from '../../demo/picture.ts';
import { leaderName } from '../../../src/domain/cluster.ts';
import { startCluster, type SandboxCluster } from '../../sandbox/cluster.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { signalProcess } from '../../sandbox/system.ts';
import { twoStandbys } from '../cluster.ts';
import { eventually } from '../eventually.ts';
import { primaryByRest } from '../managed-cluster.ts';
import { patroniOf, writeCommonFile, type Manager } from './agent.ts';
import { fetchPatroni } from './fetch.ts';
import { referees } from '../verdict/referee.ts';

export type Kind = 'patroni' | 'slotkeeper';

/** Patroni waits for `ttl` after a death, and looks every `loop_wait` when nothing wakes it. */
const timeoutMs = 180_000;

/** One cluster whose members are led by either manager, under load, with every server asked whether it accepts writes. */
export class MixedCluster {
  readonly cluster: SandboxCluster;
  readonly sandbox: Sandbox;
  readonly writer: Writer;
  readonly #managers: ReadonlyMap<string, Readonly<Record<Kind, Manager>>>;
  readonly #kinds = new Map<string, Kind>();

  private constructor(
    sandbox: Sandbox,
    cluster: SandboxCluster,
    managers: ReadonlyMap<string, Readonly<Record<Kind, Manager>>>,
  ) {
    this.sandbox = sandbox;
    this.cluster = cluster;
    this.#managers = managers;
    this.writer = new Writer({
      findPrimary: () => primaryByRest(cluster),
      table: 'orders',
      rowsPerSecond: 100,
      timeoutMs: 5_000,
    });
  }

  static async open(dynamicConfig: Readonly<Record<string, unknown>>, major = 15): Promise<MixedCluster> {
    const patroni = await fetchPatroni();
    const sandbox = await Sandbox.open();
    const cluster = await startCluster(sandbox, {
      scope: 'test',
      ha: 'manage',
      members: twoStandbys,
      major,
      agentUser: 'server',
      dynamicConfig,
    });
    const managers = new Map<string, Readonly<Record<Kind, Manager>>>();
    for (const member of cluster.members.values()) {
      await writeCommonFile(member);
      managers.set(member.name, { patroni: patroniOf(sandbox, patroni, member), slotkeeper: member.agent });
    }
    return new MixedCluster(sandbox, cluster, managers);
  }

  get names(): readonly string[] {
    return [...this.cluster.members.keys()];
  }

  managerOf(name: string, kind = this.#kinds.get(name)): Manager {
    const manager = kind === undefined ? undefined : this.#managers.get(name)?.[kind];
    if (manager === undefined) throw new Error(`nothing manages ${name}`);
    return manager;
  }

  async start(name: string, kind: Kind): Promise<void> {
    this.#kinds.set(name, kind);
    await this.managerOf(name).start();
  }

  /** The first member makes the cluster, and leads it. */
  async startAll(kinds: readonly Kind[]): Promise<void> {
    for (const [index, name] of this.names.entries()) {
      await this.start(name, kinds[index] ?? 'slotkeeper');
      if (index === 0) await this.untilWhole(name);
    }
    await this.untilWhole();
  }

  /** In order, as `systemctl stop` of the one and `systemctl start` of the other. */
  async change(name: string, kind: Kind): Promise<void> {
    await this.managerOf(name).stop();
    await this.start(name, kind);
  }

  /** As if its machine had died. */
  async killHost(name: string): Promise<void> {
    await this.managerOf(name).kill();
    await this.cluster.member(name).server.kill();
  }

  /** Nothing comes to the standby any more; resolves to what ends that, without what was sent to it meanwhile. */
  async holdBack(name: string): Promise<() => void> {
    const { server } = this.cluster.member(name);
    const [receiver] = await server.query<{ pid: number }>('select pid from pg_stat_wal_receiver');
    if (receiver === undefined) throw new Error(`${name} has no WAL receiver`);
    signalProcess(receiver.pid, 'SIGSTOP');
    return () => {
      signalProcess(receiver.pid, 'SIGTERM');
      signalProcess(receiver.pid, 'SIGCONT');
    };
  }

  /** Begins to write, and to ask every server whether it accepts writes. */
  async beginTraffic(): Promise<void> {
    const leader = await this.untilWhole();
    await this.cluster.member(leader).server.query('create table orders (id bigint primary key)');
    this.writer.start();
    // A script that runs outside vitest has no referee.
    referees.get(this.cluster.members)?.probeWith('local');
    await this.untilMoreRows(50);
  }

  async untilMoreRows(count: number): Promise<void> {
    const wanted = this.writer.acknowledged.size + count;
    await eventually(() => this.writer.acknowledged.size >= wanted, {
      what: `${count} more rows to be acknowledged`,
      timeoutMs,
    });
  }

  /** Resolves to the leader, once it accepts writes and all others (or those that are named) stream from it. */
  untilWhole(...among: readonly string[]): Promise<string> {
    const names = among.length === 0 ? this.names : among;
    return eventually(
      async () => {
        const leader = leaderName(await this.cluster.read());
        if (leader === null || !names.includes(leader)) throw new Error(`the leader is ${leader ?? 'nobody'}`);
        const { server } = this.cluster.member(leader);
        if (await server.isInRecovery()) throw new Error(`${leader} is not promoted yet`);
        const rows = await server.query<{ name: string }>(
          `select application_name as name from pg_stat_replication where state = 'streaming'`,
        );
        const missing = names.filter((name) => name !== leader && !rows.some((row) => row.name === name));
        if (missing.length > 0) throw new Error(`${missing.join(', ')} does not stream from ${leader}`);
        return leader;
      },
      { what: `one of ${names.join(', ')} to lead the others`, timeoutMs, intervalMs: 100 },
    );
  }

  /** Resolves to whom the leader names as synchronous. */
  untilSynchronous(): Promise<readonly string[]> {
    return eventually(
      async () => {
        const { sync, leader } = await this.cluster.read();
        const { standbys = [] } = sync?.value?.leader === leader?.value ? (sync?.value ?? {}) : {};
        return standbys.length > 0 ? standbys : null;
      },
      { what: 'a synchronous standby', timeoutMs, intervalMs: 100 },
    );
  }

  async rowsOn(name: string): Promise<ReadonlySet<number>> {
    const rows = await this.cluster.member(name).server.query<{ id: string }>('select id from orders');
    return new Set(rows.map(({ id }) => Number(id)));
  }

  /** Those of the rows, by default all that were acknowledged, that the leader lacks. */
  async missing(rows: Iterable<number> = this.writer.acknowledged.keys()): Promise<readonly number[]> {
    const expected = [...rows];
    const there = await this.rowsOn(leaderName(await this.cluster.read()) ?? '');
    return expected.filter((row) => !there.has(row));
  }

  async describe(lines = 60): Promise<string> {
    const parts = [describeCluster(await this.cluster.read()).join('\n')];
    for (const { name, server } of this.cluster.members.values()) {
      for (const kind of ['patroni', 'slotkeeper'] as const) {
        const log = (await this.managerOf(name, kind).log()).split('\n').slice(-lines).join('\n');
        if (log !== '') parts.push(`--- ${kind} of ${name}\n${log}`);
      }
      parts.push(`--- server of ${name}\n${await server.logTail(20)}`);
    }
    return parts.join('\n');
  }

  async close(): Promise<void> {
    await this.writer.stop();
    await this.sandbox.close();
  }
}
