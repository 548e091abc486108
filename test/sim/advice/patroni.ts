import type { LeadMember } from '../lead/lead-world.ts';
import { othersThan } from '../lead/scene-moves.ts';
import { follow, hasDiverged, promote, rejoin, runsAsPrimary, runsAsStandby, streamsFrom } from './by-hand.ts';
import type { Stage } from './stage.ts';

const loopMs = 2_000;

/**
 * The part of Patroni that advice depends on: its keys, its restarts and its automatic failover, which a pause turns off, and
 * `patronictl failover`. It runs on every host that is up, and calls `slotkeeper promote --prepare` before a promotion.
 */
export class Patroni {
  readonly #stage: Stage;
  readonly #sessions = new Map<LeadMember, string>();
  /** The member that `patronictl failover` has named. */
  #candidate: LeadMember | null = null;
  /** The key `sync`: the last leader and its synchronous standby. */
  #synchronous: readonly LeadMember[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
    stage.world.time.in(loopMs, () => this.#loop());
  }

  /** `patronictl failover`, which also works in a pause, and demotes a running primary. Returns its refusal; null = none. */
  failOver(candidate: LeadMember): string | null {
    if (candidate === this.#leader()) return `${candidate.name} is already the leader`;
    if (!runsAsStandby(candidate)) return 'no good candidates have been found';
    this.#candidate = candidate;
    return null;
  }

  #loop(): void {
    const { world, dead } = this.#stage;
    for (const member of world.members) {
      if (dead.has(member)) continue;
      this.#publish(member);
      // A file copy starts the server that it has stopped.
      if (!member.host.isIdle || member.host.server.files.copyInterrupted) continue;
      const leader = this.#leader();
      if (leader === member) this.#lead(member);
      else if (leader === null) this.#race(member);
      else this.#follow(member, leader);
    }
    world.time.in(loopMs, () => this.#loop());
  }

  #lead(member: LeadMember): void {
    const { host } = member;
    const { pause } = this.#stage.world.config;
    if (this.#candidate !== null && !runsAsStandby(this.#candidate)) this.#candidate = null;
    if (host.isDown) {
      if (pause || host.faults.startFails || this.#candidate !== null) this.#release(member);
      else host.start(null);
    } else if (this.#candidate !== null) host.stopFast();
    else if (runsAsStandby(member)) promote(this.#stage.world, member);
    else this.#chooseSynchronous(member);
  }

  #race(member: LeadMember): void {
    const { world } = this.#stage;
    if (runsAsPrimary(member)) this.#acquire(member);
    else if (member.host.isDown) {
      if (world.config.pause || member.host.faults.startFails) return;
      member.host.start(false);
    } else if (this.#wins(member)) {
      this.#candidate = null;
      this.#acquire(member);
      this.#stage.tell('Patroni', `promotes ${member.name}`);
      promote(world, member);
    }
  }

  #wins(member: LeadMember): boolean {
    const { world } = this.#stage;
    if (this.#candidate !== null && runsAsStandby(this.#candidate)) return member === this.#candidate;
    if (world.config.pause || world.members.some(runsAsPrimary)) return false;
    const isEligible = (each: LeadMember): boolean =>
      runsAsStandby(each) && (this.#synchronous.length === 0 || this.#synchronous.includes(each));
    const isAhead = ({ host }: LeadMember): boolean => host.server.received > member.host.server.received;
    return isEligible(member) && !world.members.filter(isEligible).some(isAhead);
  }

  #follow(member: LeadMember, leader: LeadMember): void {
    const { host } = member;
    const { config, cluster } = this.#stage.world;
    if (!runsAsPrimary(leader) || cluster.areApart(host.server, leader.host.server)) return;
    if (runsAsStandby(member) && !hasDiverged(member, leader)) follow(member, leader);
    else if (!config.pause && !host.faults.startFails) rejoin(member, leader);
  }

  #chooseSynchronous(leader: LeadMember): void {
    const { world, names } = this.#stage;
    if (world.config.synchronousMode === 'off' || world.config.pause) return;
    const streaming = othersThan(world, leader).filter((member) => streamsFrom(world, member, leader));
    const standby = streaming.find((member) => this.#synchronous.includes(member)) ?? streaming[0];
    this.#synchronous = standby === undefined ? [leader] : [leader, standby];
    leader.host.alteredNames = standby?.name ?? (world.config.synchronousMode === 'strict' ? '*' : '');
    leader.host.reload();
    this.#write(names.sync, JSON.stringify({ leader: leader.name, sync_standby: standby?.name ?? null }), null);
  }

  #publish(member: LeadMember): void {
    const { name, host } = member;
    const value = JSON.stringify({
      conn_url: `postgres://${name}:5432/postgres`,
      api_url: `http://${name}:8007/patroni`,
      state: host.isDown ? 'stopped' : 'running',
      role: host.server.role === 'primary' ? 'primary' : 'replica',
      version: '4.0.4',
    });
    this.#write(`${this.#stage.names.prefix}members/${name}`, value, this.#renewedSession(member));
  }

  #renewedSession(member: LeadMember): string {
    const { consul, config } = this.#stage.world;
    const known = this.#sessions.get(member);
    if (known !== undefined && consul.state.renew(known)) return known;
    const session = consul.state.createSession(`Patroni of ${member.name}`, {
      name: member.name,
      ttlSeconds: config.ttl / 2,
      lockDelaySeconds: 0,
      behavior: 'delete',
      nodeChecks: [],
      serviceChecks: [],
    });
    this.#sessions.set(member, session);
    return session;
  }

  #leader(): LeadMember | null {
    const { world, names } = this.#stage;
    const name = world.consul.state.keys.get(`${names.prefix}leader`)?.value;
    return name == null ? null : world.member(name);
  }

  #acquire(member: LeadMember): void {
    const { prefix } = this.#stage.names;
    this.#write(`${prefix}initialize`, member.host.systemIdentifier, null);
    this.#write(`${prefix}leader`, member.name, this.#renewedSession(member));
  }

  #release({ name }: LeadMember): void {
    const { world, names } = this.#stage;
    world.trace.add('Patroni', `${name} releases the leader key`);
    world.consul.state.transact(null, [{ verb: 'delete', key: `${names.prefix}leader` }]);
  }

  #write(key: string, value: string, session: string | null): void {
    const { state } = this.#stage.world.consul;
    const known = state.keys.get(key);
    if (known?.value === value && known.session === session) return;
    state.transact(null, [session === null ? { verb: 'set', key, value } : { verb: 'lock', key, value, session }]);
  }
}
