import { decodeTerms } from '../../../src/consul/codec/lead.ts';
import { decodeLease } from '../../../src/consul/codec/lease-key.ts';
import { formatLsn } from '../../../src/domain/lsn.ts';
import { leadershipOf, type LeadershipState } from '../../../src/manage/plan/states.ts';
import { transitions } from '../../../src/manage/plan/transitions.ts';
import { type Goal, unfinishedSlots } from '../at-rest.ts';
import { Judge } from '../judge.ts';
import type { PgServer } from '../pg-server.ts';
import { type AgentRun, simKeys } from '../sim-agent.ts';
import { SlotRules } from '../slot-rules.ts';
import type { Violation } from '../violation.ts';
import type { Host } from './host.ts';
import { traceLead } from './lead-trace.ts';
import type { LeadWitness, LeadWorld } from './lead-world.ts';
import { brokenOverlap } from './quorum-overlap.ts';

/** Between two looks at every slot; what an agent has just planned is looked at at once. */
const sampleMs = 250;

/** All rules of leadership and of slots, checked while a history runs. The first violation stays. */
export class LeadChecks {
  readonly judge: Judge;
  readonly #world: LeadWorld;
  readonly #slots: SlotRules;
  readonly #told = new Map<string, string>();
  #sampledAtMs = 0;
  /** Who has planned since the last step. */
  #turned: string | null = null;
  readonly #leadership = new WeakMap<AgentRun, LeadershipState>();
  /** The member that last accepted writes. */
  #last: string | null = null;
  #hasLeaderChanged = false;
  readonly #deposed = new Map<string, number>();

  constructor(world: LeadWorld) {
    this.#world = world;
    this.judge = new Judge((violation) => {
      world.trace.add('checks', `VIOLATION ${violation.message}`);
    });
    this.#slots = new SlotRules(world.slots, this.judge, [simKeys.terms, simKeys.sync, simKeys.failsafe]);
  }

  get violation(): Violation | null {
    return this.judge.violation;
  }

  witness(): LeadWitness {
    return {
      writable: (host, term) => {
        this.#writable(host, term);
      },
      followed: (standby, upstream, isDiverged) => {
        this.#followed(standby, upstream, isDiverged);
      },
      slots: this.#slots.changes,
      began: (slot, before) => {
        this.#slots.began(slot, before);
      },
      committed: (commit) => {
        this.#slots.committed(commit);
        this.#checkEviction(commit.by === null ? null : commit.entries.get(simKeys.lease)?.value);
      },
      turned: (run: AgentRun) => {
        this.#turned = run.name;
        traceLead(this.#world.trace, this.#told, run);
        this.#countDeposed(run);
        this.#checkTransition(run);
      },
      bug: (name, error) => {
        this.judge.check(
          'noCrash',
          `the agent of ${name} fell over: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`,
        );
      },
    };
  }

  afterStep(): void {
    this.#checkSlots();
    const { members } = this.#world;
    const writable = members.filter(({ host }) => host.isWritable);
    if (writable.length > 1 || (writable.length === 1 && this.#hasLeaderChanged))
      this.judge.check(
        'onePrimary',
        writable.length > 1 && `${writable.map(({ name }) => name).join(' and ')} accept writes`,
      );
    const overlap = brokenOverlap(this.#world);
    if (overlap !== null) this.judge.check('quorumOverlaps', overlap);
    const mixed = members.find(({ host }) => host.isMixed && host.server.state === 'up');
    if (mixed !== undefined || this.#world.tally.counts.has('rewinds'))
      this.judge.check('rewoundToOneLine', mixed !== undefined && `the data of ${mixed.name} is of two lines`);
  }

  #checkSlots(): void {
    const { slots, time } = this.#world;
    if (!slots.isUsed) return;
    this.#slots.consulLostData = this.#world.hasLostConsul;
    const isDue = time.nowMs() - this.#sampledAtMs >= sampleMs;
    if (this.#turned === null && !isDue) return;
    slots.observe();
    if (this.#turned !== null) this.#slots.turned(this.#turned);
    this.#turned = null;
    if (!isDue) return;
    this.#sampledAtMs = time.nowMs();
    this.#slots.observe();
  }

  /** Which slot can't be used yet on a standby although everything works, or was lost without a record (S3); null = none. */
  unfinishedSlots(goal: Goal): string | null {
    const { members, slots } = this.#world;
    const [first, ...others] = members;
    // Of data that another cluster has nobody knows the slots.
    if (others.some(({ host }) => host.systemIdentifier !== first?.host.systemIdentifier)) return null;
    return unfinishedSlots(slots, goal) ?? this.#slots.unrecordedGap();
  }

  /** What is not yet as it has to be once everything works; null = nothing. */
  unfinished(): string | null {
    const { members, cluster, consul } = this.#world;
    for (const { name, agent, host } of members) {
      if (agent?.life.alive !== true) return `the agent of ${name} is not running`;
      if (host.server.state !== 'up') return `${name} is ${host.server.state}, its directory ${host.directory}`;
    }
    const primaries = members.filter(({ host }) => host.isWritable);
    const [primary] = primaries;
    if (primary === undefined) return 'no server accepts writes';
    const { state } = consul;
    const leader = state.ownerOf(state.keys.get(simKeys.leader)?.session ?? null);
    if (leader !== primary.name) return `${primary.name} accepts writes without the leader key`;
    for (const { name, host, agent } of members) {
      if (host === primary.host) continue;
      // Of a bootstrap that nobody could know of: a person has to say which data counts, and is told so.
      const isForeign = host.systemIdentifier !== primary.host.systemIdentifier;
      if (isForeign && agent?.turn?.plan.problems.some(({ severity }) => severity === 'error') === true) continue;
      const obstacle = cluster.obstacle(host.server);
      if (obstacle !== null) return `${name} does not stream: ${obstacle}`;
      if (!host.server.streaming) return `${name} does not stream yet`;
      if (cluster.rootOf(host.server) !== primary.host.server) return `${name} does not stream from ${primary.name}`;
    }
    return null;
  }

  #writable(host: Host, term: number): void {
    const { consul, writers } = this.#world;
    const { server } = host;
    if (host.name !== this.#last) {
      const old = this.#world.members.find(({ name }) => name === this.#last);
      this.#slots.promoting(server, old?.host.server ?? null);
    }
    this.#countTakeover(host.name);
    for (const [branch, lsn] of writers.acknowledged) {
      this.judge.check(
        'noLostWrite',
        !server.branch.contains(branch, lsn) &&
          `${host.name} leads without ${formatLsn(lsn)} of timeline ${branch.timeline}`,
      );
    }
    for (const { slot, position } of this.#world.slots.workload.consumers.values()) {
      if (server.logical(slot) === undefined) continue;
      const ahead = position - server.branch.end;
      this.judge.check(
        'consumerNotAhead',
        ahead > 0n && `${host.name} accepts writes ${ahead} bytes before the position of the consumer of ${slot}`,
      );
    }
    const listed = decodeTerms(consul.state.keys.get(simKeys.terms)?.value ?? '[]', () => undefined) ?? [];
    const isKnown = listed.some((each) => each.term === term && each.leader === host.name);
    // A bootstrap comes before the first term.
    if (listed.length > 0)
      this.judge.check('termListed', !isKnown && `${host.name} accepts writes under term ${term}, which is not listed`);
  }

  /** The election that follows takes time, and would hide an eviction that is slightly early. */
  #checkEviction(text: string | null | undefined): void {
    const record = text == null ? null : decodeLease(text, () => undefined);
    if (record?.state !== 'evicted') return;
    this.#world.tally.count('evictions');
    const writer = this.#world.members.find(({ host }) => host.isWritable && host.term?.term === record.term);
    this.judge.check('noWriterEvicted', writer !== undefined && `${writer.name} is evicted while it accepts writes`);
  }

  #countTakeover(name: string): void {
    const { consul, tally } = this.#world;
    if (this.#last !== null && this.#last !== name) {
      tally.count(consul.state.keys.has(simKeys.failover) ? 'switchovers' : 'failovers');
      this.#hasLeaderChanged = true;
    }
    this.#last = name;
  }

  /** What its tables say can not happen must not happen: they are what people read. */
  #checkTransition(run: AgentRun): void {
    if (run.turn === null) return;
    const [from, to] = [this.#leadership.get(run) ?? 'unknown', leadershipOf(run.turn.view)];
    this.#leadership.set(run, to);
    if (from !== to)
      this.judge.check(
        'transitionAllowed',
        transitions[from][to] === null && `${run.name} went from ${from} to ${to}, which its table excludes`,
      );
  }

  #countDeposed({ name, turn }: AgentRun): void {
    const deposed = turn?.view.memory.lead.deposed ?? null;
    if (deposed === null || this.#deposed.get(name) === deposed.term) return;
    this.#deposed.set(name, deposed.term);
    if (deposed.why !== 'released') this.#world.tally.count(`terms that were over by their ${deposed.why}`);
  }

  #followed(standby: PgServer, upstream: PgServer, isDiverged: boolean): void {
    if (!isDiverged && upstream.branch.timeline === 1) return;
    this.judge.check(
      'noDivergedStandby',
      isDiverged &&
        `${standby.name} follows ${upstream.name} with other WAL up to ${formatLsn(standby.received)}, timeline ${standby.branch.timeline}`,
    );
  }
}
