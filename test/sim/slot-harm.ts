import { decodeSlotHistory } from '../../src/consul/codec/history.ts';
import { encodeRemovals } from '../../src/consul/codec/slot-drops.ts';
import { decodeStatus } from '../../src/consul/codec/status.ts';
import type { SlotHistoryEntry, StatusExtras } from '../../src/domain/cluster.ts';
import { isTemplateName } from '../../src/domain/template.ts';
import { flawOf, hasUndelivered } from './oracle.ts';
import type { PgServer } from './pg-server.ts';
import type { LogicalPgSlot } from './pg-slot.ts';
import { badConfigs } from './scope-config.ts';
import { simKeys } from './sim-agent.ts';
import { isRecorded, type Loss } from './slot-past.ts';
import { type Sabotage, type Witness, World } from './world.ts';

// The no-harm property for slots: on a healthy cluster, whatever happens to the configuration, a slot with undelivered changes
// stays protected for the grace period, and no change disappears without a record.

export const graceSeconds = 40;
const name = 'orders';
const orders = { type: 'logical', database: 'app', plugin: 'pgoutput' };
const ours = { removal_grace: graceSeconds, recreate_lost: true, restart: 'allow' };
const bare = { ttl: 20, loop_wait: 5, retry_timeout: 3, failover_slots: ours };
const good = JSON.stringify({ ...bare, slots: { orders } });
const mutated: readonly unknown[] = [
  {},
  bare,
  { ...bare, slot: { orders } },
  { ...bare, slots: { ordres: orders } },
  { ...bare, slots: { orders: null } },
  { ...bare, slots: { orders: { ...orders, database: 'ap' } } },
  { ...bare, slots: { orders: { ...orders, plugin: 'test_decoding' } } },
  { ...bare, slots: { orders: { ...orders, cluster_type: 'standby' } } },
  { ...bare, ignore_slots: [{ type: 'logical' }] },
  { ...bare, failover_slots: { ...ours, synchronize_slot_names: 'name:ordres' } },
];

export interface HarmReport {
  readonly harm: 'unprotected' | 'unrecorded_drop' | 'unrecorded_gap' | 'unsettled' | 'bug' | null;
  readonly trace: string;
  /** How many slots the agents dropped on the primary, and how many gaps needed a record. */
  readonly drops: number;
  readonly gaps: number;
}

export function runHarmSeed(seed: number, sabotage: Sabotage = {}): Promise<HarmReport> {
  return new HarmHistory(seed, sabotage).run();
}

class HarmHistory {
  readonly #world: World;
  readonly #losses: Loss[] = [];
  /** Whether the slot was declared when `status` last listed it. */
  #wasDeclared = true;
  /** Whether the agent has dropped the last slot because the configuration no longer had it. */
  #wasRemoved = false;
  /** Until when each slot must be protected. A slot is listed once the leader has published it. */
  readonly #protectedUntilMs = new Map<LogicalPgSlot, number>();
  #harm: HarmReport['harm'] = null;
  #drops = 0;

  constructor(seed: number, sabotage: Sabotage) {
    this.#world = new World(seed, () => this.#witness(), sabotage, 80);
  }

  async run(): Promise<HarmReport> {
    const world = this.#world;
    world.putByHand(simKeys.config, good);
    for (const member of world.members) world.startAgent(member);
    await this.#pass(20_000);
    for (let step = 0; step < 6 && this.#harm === null; step += 1) {
      this.#disturb();
      await this.#pass(world.random.pick([300, 3_000, 15_000, 50_000]));
    }
    world.putByHand(simKeys.config, good);
    await this.#pass(20_000);
    for (let rounds = 0; rounds < 12 && this.#unfinished() !== null; rounds += 1) await this.#pass(5_000);
    this.#harm ??= this.#unfinished();
    for (const member of world.members) world.killAgent(member);
    const trace = [`PostgreSQL ${world.major}`, ...world.trace.tail(), this.#key(simKeys.slotHistory)].join('\n');
    return { harm: this.#harm, trace, drops: this.#drops, gaps: this.#losses.length };
  }

  #unfinished(): HarmReport['harm'] {
    const history = this.#history();
    if (this.#losses.some((loss) => !isRecorded(loss, history))) return 'unrecorded_gap';
    return history.some(({ drops = [] }) => drops.some(({ state }) => state === 'planned')) ? 'unsettled' : null;
  }

  #disturb(): void {
    const world = this.#world;
    const { random } = world;
    const kind = random.pick([
      'mutate',
      'mutate',
      'mutate',
      'mutate',
      'correct',
      'correct',
      'break',
      'delete',
      'remove',
      'lose',
      'restart',
      'rest',
    ] as const);
    world.trace.add('operator', kind);
    const slot = world.ha.primary.logical(name);
    const isProtected =
      slot !== undefined && this.#status()?.logical.has(name) === true && this.#protectedUntilMs.has(slot);
    if (kind === 'mutate') world.putByHand(simKeys.config, JSON.stringify(random.pick(mutated)));
    if (kind === 'correct') world.putByHand(simKeys.config, good);
    if (kind === 'break') world.putByHand(simKeys.config, random.pick(badConfigs));
    if (kind === 'delete') world.consul.state.transact(null, [{ verb: 'delete', key: simKeys.config }]);
    if (kind === 'restart') this.#restart(random.pick(world.members).name);
    if (kind === 'rest') world.workload.writing = !world.workload.writing;
    if (kind === 'remove' && isProtected) this.#remove(slot);
    if (kind === 'lose' && isProtected) {
      if (random.chance(0.5)) slot.invalidation = 'wal_removed';
      else world.ha.primary.slots.delete(name);
    }
  }

  #remove(slot: LogicalPgSlot): void {
    const removals = new Map([[name, this.#status()?.logical.get(name)?.incarnation ?? null]]);
    this.#protectedUntilMs.set(slot, 0);
    this.#world.consul.state.transact(null, [
      { verb: 'set', key: simKeys.config, value: JSON.stringify(bare) },
      { verb: 'set', key: simKeys.removals, value: encodeRemovals(removals, this.#world.time.nowMs()) },
    ]);
  }

  #restart(member: string): void {
    this.#world.killAgent(this.#world.member(member));
    this.#world.startAgent(this.#world.member(member));
  }

  /** Consumers are away unless the configuration is the good one, because only an unused slot is at risk. */
  async #pass(ms: number): Promise<void> {
    const { time, workload, ha } = this.#world;
    const endMs = time.nowMs() + ms;
    const isGood = this.#key(simKeys.config) === good;
    while (this.#harm === null && time.nowMs() < endMs) {
      const untilMs = time.nowMs() + 300;
      while (await time.step(untilMs)) {
        if (!isGood && workload.writing) for (const consumer of workload.consumers.values()) consumer.mood = 'idle';
      }
      const slot = ha.primary.logical(name);
      const status = this.#status();
      if (status?.logical.has(name) === true) this.#wasDeclared = status.declared?.includes(name) === true;
      if (slot === undefined || slot.creating) continue;
      if (status?.logical.has(name) !== true) this.#requireUnprotected(slot);
      else if (isGood && status.declared?.includes(name) === true && status.logical.get(name)?.invalidation === null)
        this.#protectedUntilMs.set(slot, time.nowMs() + (graceSeconds - 1) * 1_000);
    }
  }

  #requireUnprotected(slot: LogicalPgSlot): void {
    const { time, ha } = this.#world;
    const isInGrace = time.nowMs() < (this.#protectedUntilMs.get(slot) ?? 0);
    if (isInGrace && slot.invalidation === null && hasUndelivered(ha.primary, slot)) this.#harm ??= 'unprotected';
  }

  #dropped(server: PgServer, dropped: string): void {
    const { trace, ha, random, time } = this.#world;
    trace.add(server.name, `slot ${dropped} dropped by the agent`);
    const source = ha.primary.logical(dropped);
    if (source === undefined || isTemplateName(dropped)) return;
    if (server !== ha.primary) {
      if (flawOf(server, dropped, source, source.confirmed) === null) this.#requireUnprotected(source);
      return;
    }
    this.#drops += 1;
    this.#requireUnprotected(source);
    const isOnRecord = this.#history().some(
      ({ drops = [], gaps }) =>
        drops.some(({ slot, from }) => slot === dropped && from === source.confirmed) ||
        (source.invalidation !== null && gaps.some(({ slot }) => slot === dropped)),
    );
    if (!isOnRecord) this.#harm ??= source.invalidation === null ? 'unrecorded_drop' : 'unrecorded_gap';
    this.#wasRemoved = source.invalidation === null;
    if (random.chance(0.5)) time.in(0, () => this.#restart(server.name));
  }

  #witness(): Witness {
    const ignore = (): void => undefined;
    return {
      changes: {
        ...{ moved: ignore, copied: ignore, templated: ignore, marked: ignore, altered: ignore, stopped: ignore },
        movedIdle: (_server, slot, _from, to) => {
          const consumer = this.#world.workload.consumers.get(slot.name);
          if (consumer !== undefined) consumer.position = to;
        },
        dropped: (server, slot) => this.#dropped(server, slot),
        created: (server, created) => {
          const slot = server.logical(created);
          this.#world.trace.add(server.name, `slot ${created} created by the agent`);
          if (slot !== undefined && !isTemplateName(created)) this.#world.workload.follow(slot);
        },
      },
      began: (slot, before) => {
        const isUndeclared = this.#wasRemoved || !this.#wasDeclared;
        this.#wasRemoved = false;
        if (before === undefined || slot.confirmed <= before.position) return;
        this.#losses.push({
          slot: slot.name,
          from: before.position,
          to: slot.confirmed,
          isUndeclared,
          atMs: this.#world.time.nowMs(),
        });
      },
      ...{ committed: ignore, turned: ignore, promoting: ignore },
      bug: (member, error) => {
        this.#world.trace.add(member, String(error));
        this.#harm ??= 'bug';
      },
    };
  }

  #key(key: string): string {
    return this.#world.consul.state.keys.get(key)?.value ?? '';
  }

  #status(): StatusExtras | null {
    return decodeStatus(this.#key(simKeys.status), () => undefined)?.extras ?? null;
  }

  #history(): readonly SlotHistoryEntry[] {
    return decodeSlotHistory(this.#key(simKeys.slotHistory), () => undefined) ?? [];
  }
}
