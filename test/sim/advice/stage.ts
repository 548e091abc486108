import { NEVER, Subject } from 'rxjs';
import { keepRecords } from '../../../src/agent/act/records.ts';
import type { AgentPorts } from '../../../src/agent/agent-ports.ts';
import type { LearntTurn } from '../../../src/agent/agent.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { type Decoded, decodeKeys } from '../../../src/consul/codec.ts';
import type { ScopeKeys } from '../../../src/consul/keys.ts';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import type { Ha } from '../../../src/domain/ha.ts';
import { type LeadMember, type LeadWitness, LeadWorld } from '../lead/lead-world.ts';
import type { ServerChanges } from '../server-changes.ts';
import { keysFor } from '../sim-agent.ts';
import { Trace } from '../trace.ts';
import { follow } from './by-hand.ts';
import { Patroni } from './patroni.ts';
import { Properties } from './properties.ts';
import { simEvidence } from './sim-evidence.ts';

const ignore = (): void => undefined;
/** Without a leader an agent polls its server as fast as it answers, and that takes most of a history's time. */
const serverTripMs = 250;

/** A cluster of three members and one slot in any mode, with what the operator's histories add to its world. */
export class Stage {
  readonly world: LeadWorld;
  readonly names: ScopeKeys;
  /** The incidents, each status that was read, and each step. */
  readonly story: Trace;
  readonly properties: Properties;
  /** Null = the mode is another. */
  readonly patroni: Patroni | null;
  /** The members whose hosts are down. */
  readonly dead = new Set<LeadMember>();
  /** From then on the world neither breaks nor repairs anything. */
  calmAtMs = 0;
  #decoded: Decoded | null = null;
  readonly #turns = new Map<string, Subject<LearntTurn>>();

  constructor(seed: number, ha: Ha) {
    const ports = (given: AgentPorts, member: LeadMember): AgentPorts =>
      this.#withRecords({ ...given, evidence: simEvidence(this.world, member) }, member.name);
    this.world = new LeadWorld(seed, () => this.#witness(), { ports }, 400, true, 3, ha);
    const { world } = this;
    this.names = keysFor(ha);
    this.story = new Trace(() => world.time.nowMs(), 60);
    this.properties = new Properties(this);
    this.patroni = ha === 'beside' ? new Patroni(this) : null;
    // Whoever tags a member has accepted the loss of what only it has.
    for (const { tags } of world.members) Object.assign(tags, { nofailover: false });
    for (const { serverLink } of world.members) serverLink.maxTripMs = serverTripMs;
    // With other values the configuration has warnings, so health is never OK.
    world.consul.sessionTtlMinSeconds = 10;
    const needsRestart = ha === 'beside' && world.slots.major < 16;
    world.writeConfig({ ...world.config, ttl: 30, ...(needsRestart ? { allowsRestart: true } : {}) });
    if (ha !== 'manage') this.#startServers();
  }

  /** What a command reads from Consul now. */
  keys(): ClusterKeys {
    const read = this.world.consul.state.list(this.names.prefix);
    if (read.index !== this.#decoded?.keys.index)
      this.#decoded = decodeKeys(this.names, read, (raw) => decodeDynamicConfig(raw, this.world.ha), this.#decoded);
    return this.#decoded.keys;
  }

  tell(who: string, what: string): void {
    this.story.add(who, what);
    this.world.trace.add(who, what);
  }

  /** Something that the world does by itself, later. */
  later(delayMs: number, act: () => void): void {
    this.calmAtMs = Math.max(this.calmAtMs, this.world.time.nowMs() + delayMs);
    this.world.time.in(delayMs, act);
  }

  #startServers(): void {
    const { members, config, time, ha } = this.world;
    const [first, ...others] = members as readonly [LeadMember, ...LeadMember[]];
    if (ha === 'observe' && config.synchronousMode !== 'off') for (const { host } of members) host.alteredNames = '*';
    first.host.start(true);
    time.in(first.host.faults.startMs, () => {
      for (const other of others) {
        follow(other, first);
        other.host.start(false);
      }
    });
  }

  /** The daemon keeps the roster and the leaders' history beside the agent's loop. Its times must be whole milliseconds. */
  #withRecords(given: AgentPorts, name: string): AgentPorts {
    const ports = { ...given, clock: { ...given.clock, wallMs: () => Math.floor(given.clock.wallMs()) } };
    const turns$ = new Subject<LearntTurn>();
    this.#turns.set(name, turns$);
    keepRecords(turns$, NEVER, this.names, ports).subscribe();
    return ports;
  }

  #witness(): LeadWitness {
    return {
      slots: new Proxy({} as ServerChanges, { get: () => ignore }),
      began: ignore,
      committed: ignore,
      followed: ignore,
      turned: ({ name, turn }) => {
        if (turn !== null) this.#turns.get(name)?.next(turn);
      },
      writable: (host) => {
        this.story.add(host.name, `accepts writes on timeline ${host.server.branch.timeline}`);
        this.properties.becameWritable(this.world.member(host.name));
      },
      bug: (name, error) => {
        this.properties.fail('bug', `the agent of ${name} has failed: ${String(error)}`);
      },
    };
  }
}
