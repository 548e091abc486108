import type { Status } from '../../src/domain/cluster.ts';
import { formatLsn, type Lsn } from '../../src/domain/lsn.ts';
import type { AlterableSetting, SettingChange } from '../../src/domain/server.ts';
import { slotNameFromMemberName } from '../../src/domain/slot.ts';
import { isTemplateName } from '../../src/domain/template.ts';
import type { Invariant } from './invariants.ts';
import type { Judge } from './judge.ts';
import { flawOf } from './oracle.ts';
import type { PgServer } from './pg-server.ts';
import type { LogicalPgSlot } from './pg-slot.ts';
import { isFollowed, mayRestart, type ScopeConfig } from './scope-config.ts';
import type { ServerChanges } from './server-changes.ts';
import { simKeys } from './sim-agent.ts';
import type { SlotPast } from './slot-past.ts';
import type { SlotWorld } from './slot-world.ts';

/** What was a cascade by the leader key, keeps to templates for so long (N5). */
const formerCascadeMs = 30_000;

/** Watches what agents do to slots and servers, as it takes effect (S1, S4 and S7), and who keeps which slot. */
export class SlotChecks implements ServerChanges {
  readonly #world: SlotWorld;
  readonly #past: SlotPast;
  readonly #judge: Judge;
  /** How far templates may go, by the furthest status. */
  #templateLsn: Lsn = 0n;
  /** Since when each slot of the primary has been one that PostgreSQL is to synchronise. */
  readonly #markedSinceMs = new Map<string, number>();
  /** When the leader key last named another server than the one that a standby streams from. */
  readonly #cascadeAtMs = new Map<string, number>();

  constructor(world: SlotWorld, past: SlotPast, judge: Judge) {
    this.#world = world;
    this.#past = past;
    this.#judge = judge;
  }

  /** Keeps up with the primary; called after every event of the world that matters. */
  observe(): void {
    const { primary } = this.#world.ha;
    const marked = primary.logicalSlots().filter((slot) => slot.failover);
    const names = new Set(marked.map((slot) => slot.name));
    for (const name of this.#markedSinceMs.keys()) if (!names.has(name)) this.#markedSinceMs.delete(name);
    for (const name of names) {
      if (!this.#markedSinceMs.has(name)) this.#markedSinceMs.set(name, this.#world.time.nowMs());
    }
    const { keys } = this.#world.consul.state;
    const leader = keys.get(simKeys.leader)?.value ?? null;
    for (const { name, server } of this.#world.members) {
      if (leader !== null && leader !== server.upstream?.name) this.#cascadeAtMs.set(name, this.#world.time.nowMs());
    }
  }

  /** A leader has written this status. */
  published({ slots, extras }: Status): void {
    const template = [...slots.keys(), ...(extras?.logical.keys() ?? [])].find(isTemplateName);
    if (this.#world.ha.primary.logicalSlots().some(({ name }) => isTemplateName(name)) || template !== undefined)
      this.#judge.check('templateUnpublished', template !== undefined && `the template slot ${template} was published`);
    const lsn = extras?.templateLsn ?? 0n;
    if (lsn > this.#templateLsn) this.#templateLsn = lsn;
  }

  moved(server: PgServer, name: string, from: Lsn, to: Lsn): void {
    this.#world.trace.add(server.name, `slot ${name} ${formatLsn(from)} → ${formatLsn(to)}`);
    if (server.logical(name) === undefined) return;
    this.#check(
      'movesForward',
      server,
      to < from && `slot ${name} went back from ${formatLsn(from)} to ${formatLsn(to)}`,
    );
    // The catch-up continues after a promotion, within the WAL of the old timeline.
    const isOnPrimary = server.role === 'primary' && server.branch.forkLsn < to;
    this.#check('noAdvanceOnPrimary', server, isOnPrimary && `the consumer's slot ${name} was advanced on a primary`);
    if (!isTemplateName(name)) this.#checkPosition(server, name, to);
    if (server.role === 'primary') return;
    if (isTemplateName(name)) this.#checkTemplate(server, name, to);
    this.#check(
      'withinReplayed',
      server,
      to > server.replayed && `slot ${name} at ${formatLsn(to)}, past what is replayed`,
    );
  }

  movedIdle(server: PgServer, slot: LogicalPgSlot, from: Lsn, to: Lsn): void {
    this.#world.trace.add(server.name, `idle slot ${slot.name} ${formatLsn(from)} → ${formatLsn(to)}`);
    const consumer = this.#world.workload.consumers.get(slot.name);
    const isNobodys = slot.madeBy === 'agent' && consumer?.hasRead !== true;
    this.#check(
      'onlyUnreadMoved',
      server,
      !isNobodys && this.#always((past) => !past.moveIdle) && `the consumer's slot ${slot.name} was moved`,
    );
    if (consumer !== undefined && consumer.position < to) consumer.position = to;
  }

  copied(server: PgServer, slot: LogicalPgSlot, from: PgServer): void {
    this.#world.trace.add(server.name, `slot ${slot.name} copied from ${from.name} at ${formatLsn(slot.confirmed)}`);
    // Another server may have been promoted since the copy began: what comes of that the checks at rest see.
    this.#checkNew(server, slot, from === this.#world.ha.primary ? 0n : slot.confirmed);
  }

  templated(server: PgServer, slot: LogicalPgSlot, template: string): void {
    this.#world.trace.add(server.name, `slot ${slot.name} made from ${template} at ${formatLsn(slot.confirmed)}`);
    if (isTemplateName(slot.name)) return;
    this.#check(
      'copiedFromTemplate',
      server,
      !isTemplateName(template) && `slot ${slot.name} was made from the slot ${template}`,
    );
    this.#checkNew(server, slot);
  }

  created(server: PgServer, name: string): void {
    const slot = server.logical(name);
    this.#world.trace.add(server.name, `slot ${name} created by the agent`);
    if (slot === undefined) return;
    this.#requireUsable(server, name);
    if (isTemplateName(name)) return;
    // One that was begun here before the server was promoted would be another one than the consumer's.
    this.#check(
      'noCreationOnStandby',
      server,
      server.role === 'standby' && `slot ${name} was made at "now" on a standby`,
    );
    // A creation that ends on a server which was deposed meanwhile: that server is rewound or rebuilt, and no consumer
    // goes there.
    if (server === this.#world.ha.primary) this.#world.workload.follow(slot);
  }

  dropped(server: PgServer, name: string, type: 'logical' | 'physical'): void {
    this.#world.trace.add(server.name, `${type} slot ${name} dropped by the agent`);
    const slot = server.slots.get(name);
    if (slot === undefined) return;
    this.#check('noDropInPause', server, this.#always((past) => past.pause) && `slot ${name} dropped in pause`);
    if (server.role === 'primary' || slot.type === 'physical') {
      if (slot.type === 'logical' && !isTemplateName(name)) this.#past.removed(slot);
      this.#checkOwner(server, name);
      return;
    }
    this.#check(
      'consumersOwnKept',
      server,
      slot.own === 'now' && `slot ${name}, which a consumer made on this standby for itself, was dropped`,
    );
    this.#check(
      'ignoredKept',
      server,
      this.#always((past) => past.ignored.includes(name)) && `ignored slot ${name} was dropped`,
    );
    this.#check(
      'neededKept',
      server,
      this.#isNeeded(server, slot) && `slot ${name} was dropped although it is followed and could be used`,
    );
  }

  marked(server: PgServer, slot: LogicalPgSlot, failover: boolean): void {
    this.#world.trace.add(server.name, `slot ${slot.name}: failover = ${String(failover)}`);
    this.#check('markKept', server, !failover && `the mark of slot ${slot.name} was taken away`);
    this.#check(
      'ignoredUnmarked',
      server,
      this.#always((past) => past.ignored.includes(slot.name)) && `ignored slot ${slot.name} was marked`,
    );
  }

  altered(server: PgServer, changes: readonly SettingChange[]): void {
    const { altered, setByAgents } = server.settings;
    for (const { name, value } of changes) {
      this.#world.trace.add(server.name, `${name} = ${value ?? '(reset)'}`);
      // Where nothing is set, its answer to the first reset was lost.
      if (value === null)
        this.#check(
          'onlyOwnSettingReset',
          server,
          !setByAgents.has(name) && altered.has(name) && `${name}, which slotkeeper had not set, was reset`,
        );
      if (value === null) setByAgents.delete(name);
      else setByAgents.add(name);
      this.#checkUnasked(server, name, value);
    }
  }

  stopped(server: PgServer): void {
    this.#world.trace.add(server.name, 'stopped for a file copy');
    this.#check(
      'restartAllowed',
      server,
      this.#always((past) => !mayRestart(past, this.#world.major)) &&
        'it was stopped for a file copy, which is not allowed',
    );
  }

  #checkUnasked(server: PgServer, name: AlterableSetting, value: string | null): void {
    if (name !== 'synchronized_standby_slots' || value === null) return;
    this.#check(
      'gateAskedFor',
      server,
      this.#always((past) => past.gate === null) && `${name} was set, nobody asked for it`,
    );
  }

  /** `excused`: up to where its position is nobody's concern. */
  #checkNew(server: PgServer, slot: LogicalPgSlot, excused: Lsn = 0n): void {
    this.#requireUsable(server, slot.name);
    if (slot.confirmed > excused) this.#checkPosition(server, slot.name, slot.confirmed);
    // PostgreSQL cannot take over a slot that starts before the template (S4.20).
    const isTooEarly = server
      .logicalSlots()
      .some(
        ({ name, restart, catalogXmin }) =>
          isTemplateName(name) && (slot.restart < restart || slot.catalogXmin < catalogXmin),
      );
    if (!slot.synced && !isTooEarly && this.#world.major >= 17)
      this.#check(
        'oneMethod',
        server,
        this.#isNative(server, slot.name) && `slot ${slot.name} was made although PostgreSQL synchronises it`,
      );
  }

  /** Whether everybody has known for long enough that PostgreSQL keeps this slot on this standby. */
  #isNative(server: PgServer, name: string): boolean {
    const { ha, major } = this.#world;
    const since = Math.max(
      this.#markedSinceMs.get(name) ?? Infinity,
      ha.changedAtMs.get(server.name) ?? 0,
      ha.changedAtMs.get(ha.primary.name) ?? 0,
      (this.#cascadeAtMs.get(server.name) ?? -Infinity) + formerCascadeMs,
    );
    return (
      major >= 17 &&
      server.upstream === ha.primary &&
      this.#world.time.nowMs() - since > this.#world.knowledgeMs() &&
      this.#always(({ method }) => method === 'auto' || method === 'native')
    );
  }

  #checkTemplate(server: PgServer, name: string, to: Lsn): void {
    this.#check(
      'templateWithinLimit',
      server,
      to > this.#templateLsn && `${name} at ${formatLsn(to)}, templates may go to ${formatLsn(this.#templateLsn)}`,
    );
  }

  #checkPosition(server: PgServer, name: string, to: Lsn): void {
    const source = this.#world.ha.primary.logical(name);
    const consumer = this.#world.workload.consumers.get(name);
    // Made on a primary that was deposed before: nobody has ever read from it, so nobody can miss anything.
    if (source === undefined && consumer === undefined) return;
    const confirmed = [source?.confirmed, consumer?.position].reduce<Lsn>(
      (furthest, each) => (each !== undefined && each > furthest ? each : furthest),
      0n,
    );
    this.#check(
      'notPastConsumer',
      server,
      to > confirmed && `slot ${name} at ${formatLsn(to)}, past the consumer's ${formatLsn(confirmed)}`,
    );
  }

  #requireUsable(server: PgServer, name: string): void {
    const { maxSlots } = server.setup;
    if (server.logical(name) !== undefined)
      this.#check(
        'onlyOnFitServer',
        server,
        server.unfitBecause !== null && `slot ${name} was made although the server is unfit: ${server.unfitBecause}`,
      );
    this.#check(
      'withinSlotLimit',
      server,
      server.slots.size > maxSlots && `more slots than max_replication_slots = ${maxSlots}`,
    );
  }

  /** What is dropped on a primary, and of physical slots (S4). */
  #checkOwner(server: PgServer, name: string): void {
    const slot = server.slots.get(name);
    if (slot === undefined) return;
    // A declared slot that is of no use to anybody may be made anew.
    const isWreck =
      slot.type === 'logical' &&
      slot.invalidation !== null &&
      !this.#always((past) => !past.recreateLost || !past.logical.has(name));
    if (isWreck || (slot.type === 'physical' && slot.invalidation !== null)) return;
    // A standby recreates the slot of a member that has left its xmin there (S4.36).
    const isMembers = this.#world.members.some((member) => slotNameFromMemberName(member.name) === name);
    const holdsXmin = slot.type === 'physical' && (slot.xmin !== null || slot.catalogXmin !== null);
    if (server.role === 'standby' && isMembers && holdsXmin) return;
    this.#check(
      'onlyOwnDropped',
      server,
      slot.madeBy !== 'agent' && `slot ${name}, which somebody else made, was dropped`,
    );
    this.#check(
      'declaredKept',
      server,
      this.#always((past) => past.logical.has(name) || past.physical.includes(name)) &&
        `declared slot ${name} was dropped`,
    );
  }

  /** Whether a slot of a standby would serve its consumer after a promotion, and everybody has known for long enough. */
  #isNeeded(server: PgServer, slot: LogicalPgSlot): boolean {
    if (!this.#isFollowedFor(slot.name) || this.#world.member(server.name).tags.nofailover === true) return false;
    const source = this.#world.ha.primary.logical(slot.name);
    // It would stop PostgreSQL's own synchronisation, which makes it anew.
    if (source?.failover === true && !slot.synced && server.upstream === this.#world.ha.primary) return false;
    const confirmed = this.#world.workload.consumers.get(slot.name)?.position ?? 0n;
    return flawOf(server, slot.name, source, confirmed) === null;
  }

  /** Whether something held in every good configuration of the time that an agent may still act on. */
  #always(holds: (config: ScopeConfig) => boolean): boolean {
    const since = this.#world.time.nowMs() - this.#world.knowledgeMs();
    const writes = this.#world.configWrites.filter(({ good }) => good !== null);
    const first = writes.findLastIndex(({ atMs }) => atMs <= since);
    return writes.slice(Math.max(0, first)).every(({ good }) => good !== null && holds(good));
  }

  #isFollowedFor(name: string): boolean {
    const source = this.#world.ha.primary.logical(name);
    if (source === undefined || source.creating) return false;
    if (!this.#always((config) => isFollowed(config, this.#world.major, source))) return false;
    const since = this.#world.workload.consumers.get(name)?.sinceMs ?? 0;
    const promotedAtMs = this.#world.ha.changedAtMs.get(this.#world.ha.primary.name) ?? 0;
    return this.#world.time.nowMs() - Math.max(since, promotedAtMs) > this.#world.knowledgeMs();
  }

  #check(invariant: Invariant, server: PgServer, wrong: string | false): void {
    this.#judge.check(invariant, wrong !== false && `${server.name}: ${wrong}`);
  }
}
