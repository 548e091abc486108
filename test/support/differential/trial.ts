import { expect } from 'vitest';
import { type ClusterOptions, type SandboxCluster, type SandboxMember, startCluster } from '../../sandbox/cluster.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { timeoutMs, verdictIn } from '../cluster-state.ts';
import { drill, type DrillJson } from '../drill/command.ts';
import { eventually } from '../eventually.ts';
import { type TestSlot, database, decode, flushedEnd, namesOf } from './consumers.ts';
import { Workload, decodingSettings } from './workload.ts';

/** The servers, workload and consumers of one seed. */
export class Trial {
  readonly sandbox: Sandbox;
  readonly major: number;
  readonly workload: Workload;
  readonly clusters: SandboxCluster[] = [];
  readonly #drills: boolean;
  #workDir: string | undefined;
  /** Positions at which a consumer can stop: the starts of the rounds. */
  readonly #stops: string[] = [];
  readonly #reached = new Map<string, number>();

  /** `drills`: whether a drill has to predict each promotion. */
  constructor(sandbox: Sandbox, major: number, seed: number, { drills }: { readonly drills: boolean }) {
    this.#drills = drills;
    this.sandbox = sandbox;
    this.major = major;
    this.workload = new Workload(seed, database);
  }

  async cluster(options: Omit<ClusterOptions, 'scope' | 'major'>, sandbox = this.sandbox): Promise<SandboxCluster> {
    const { max_prepared_transactions, ...local } = decodingSettings;
    const parameters = { max_prepared_transactions, max_replication_slots: 20, wal_log_hints: true };
    const cluster = await startCluster(sandbox, {
      ...options,
      scope: 'test',
      major: this.major,
      // Autovacuum can deadlock with a rewrite of a catalog. The workload runs VACUUM itself.
      settings: { ...(options.ha === 'manage' ? local : decodingSettings), autovacuum: false, ...options.settings },
      dynamicConfig: { postgresql: { use_pg_rewind: true, parameters }, ...options.dynamicConfig },
    });
    this.clusters.push(cluster);
    return cluster;
  }

  /** Runs rounds of the workload. Each moving consumer stays one or two rounds behind. */
  async work(primary: PostgresServer, slots: readonly TestSlot[], rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round += 1) {
      this.#stops.push(await flushedEnd(primary));
      await this.workload.round(primary);
      for (const slot of slots.filter(({ moves }) => moves)) {
        const stop = this.#stops.length - this.workload.random.int(1, 2);
        if (stop <= (this.#reached.get(slot.name) ?? 0)) continue;
        this.#reached.set(slot.name, stop);
        // The agent holds a slot for a moment when it marks it for native synchronisation.
        await eventually(() => decode(primary, slot, 'get', this.#stops[stop]!), { what: `a read of ${slot.name}` });
      }
    }
  }

  /**
   * For copies that become ready only when their consumers move. The work rests while an invalidated copy is replaced: it removes
   * catalog rows so often that it would invalidate each new file copy during the restart.
   */
  async workUntilReady(
    cluster: SandboxCluster,
    member: string,
    primary: PostgresServer,
    slots: readonly TestSlot[],
  ): Promise<void> {
    const deadline = performance.now() + 2 * timeoutMs;
    let hasLost = false;
    while (performance.now() < deadline) {
      await this.work(primary, slots, 1);
      const kinds = await eventually(
        async () => {
          const keys = await cluster.read();
          const found = slots.map(({ name }) => verdictIn(keys, member, name)?.kind);
          hasLost = found.includes('lost') || (hasLost && found.includes(undefined));
          return !hasLost && found;
        },
        { what: `the replacement of the invalidated copies on ${member}`, timeoutMs },
      );
      if (kinds.every((kind) => kind === 'ready')) return;
    }
    throw new Error(`the slots did not become ready on ${member}`);
  }

  async drill(member: SandboxMember, primary: PostgresServer, slots: readonly TestSlot[]): Promise<DrillJson['slots']> {
    this.#workDir ??= await this.sandbox.makeFolder('drill', 'server');
    await member.server.untilReplayed(primary);
    const chosen = namesOf(slots).flatMap((name) => ['--slot', name]);
    const { slots: found, reason } = await drill({ member, workDir: this.#workDir }, '--wait', '0', ...chosen);
    if (reason !== undefined) throw new Error(`the drill did not begin: ${reason}`);
    return found;
  }

  /** Precedes a real promotion of the member after which the slots are identical. */
  async expectPassedDrill(member: SandboxMember, primary: PostgresServer, slots: readonly TestSlot[]): Promise<void> {
    if (!this.#drills) return;
    const found = await this.drill(member, primary, slots);
    expect(found).toMatchObject(
      slots.map(({ name, plugin }) => ({ slot: name, plugin, outcome: 'identical', reason: null })),
    );
    for (const { slot, transactions } of found) expect(transactions, `the drill of ${slot}`).toBeGreaterThan(0);
  }

  async logs(): Promise<string> {
    const parts: string[] = [];
    for (const { name, agent, server } of this.clusters.flatMap(({ members }) => [...members.values()]))
      parts.push(`--- ${name}`, ...(await agent.log()).split('\n').slice(-25), await server.logTail(10));
    return parts.join('\n');
  }
}

/** Makes a standby delete the files that its own slots do not need. */
export async function restartpoint(standby: PostgresServer, primary: PostgresServer): Promise<void> {
  await primary.query('checkpoint');
  await standby.untilReplayed(primary);
  await standby.query('checkpoint');
}
