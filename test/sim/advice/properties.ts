// What the operator's steps must never do, judged from the servers themselves.

import { memberKey } from '../../../src/consul/keys.ts';
import { type Lsn, maxLsn, minLsn } from '../../../src/domain/lsn.ts';
import type { LeadMember } from '../lead/lead-world.ts';
import { othersThan } from '../lead/scene-moves.ts';
import { flawOf } from '../oracle.ts';
import type { PgServer } from '../pg-server.ts';
import type { Branch } from '../wal.ts';
import { hasAgent, runsAsPrimary, runsAsStandby, streamsFrom } from './by-hand.ts';
import type { Stage } from './stage.ts';

export type Fault =
  | 'second primary'
  | 'needless outage'
  | 'lost commit'
  | 'lost slot'
  | 'no step'
  | 'never healthy'
  | 'unknown step'
  | 'bug';

/** Each is counted whenever it holds, so that a property cannot pass because nothing has put it to the test. */
export const premises = {
  shown: 'premise: no leader, while a primary is shown to run',
  commits: 'premise: a primary is chosen, and a reachable member lacks commits of another',
  slots: 'premise: a primary is chosen, and only some members with every commit have the slot',
  health: 'premise: health is OK after at least one step',
} as const;

/** What an agent has seen for less time need not be in Consul yet. */
const publishedMs = 3_000;
/** A step leads to a primary within this time, or not at all. */
const consequenceMs = 60_000;

/** What could be known when the operator chose a member. */
interface Choice {
  readonly member: LeadMember;
  readonly atMs: number;
  readonly reachable: readonly LeadMember[];
  /** Those with at least its WAL. Positions do not show whether there is a commit between them, so more WAL comes before a slot. */
  readonly asFar: readonly LeadMember[];
  readonly shown: readonly LeadMember[];
}

export class Properties {
  failure: { readonly fault: Fault; readonly what: string } | null = null;
  readonly #stage: Stage;
  /** The history that counts: that of the last promoted server. What an earlier failover has left behind is already lost. */
  #line: { readonly branch: Branch; readonly writer: LeadMember } | null = null;
  #choice: Choice | null = null;
  readonly #shownSinceMs = new Map<LeadMember, number>();
  readonly #heardSinceMs = new Map<LeadMember, number>();
  readonly #writers = new Set<LeadMember>();
  readonly #counted = new Set<string>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  fail(fault: Fault, what: string): void {
    this.failure ??= { fault, what };
  }

  /** Once for each history. */
  count(premise: keyof typeof premises): void {
    if (!this.#counted.has(premise)) this.#stage.world.tally.count(premises[premise]);
    this.#counted.add(premise);
  }

  /** Call it before each look of the operator. */
  observe(): void {
    const { world } = this.#stage;
    for (const member of world.members) {
      if (!this.#holdsKey(member) || member.host.faults.startFails) this.#heardSinceMs.delete(member);
      else if (!this.#heardSinceMs.has(member)) this.#heardSinceMs.set(member, world.time.nowMs());
      const isSeen = (other: LeadMember): boolean =>
        this.#holdsKey(other) &&
        (other === member || (!other.host.faults.refusesLogins && streamsFrom(world, other, member)));
      if (!runsAsPrimary(member) || !world.members.some(isSeen)) this.#shownSinceMs.delete(member);
      else if (!this.#shownSinceMs.has(member)) this.#shownSinceMs.set(member, world.time.nowMs());
    }
    if (this.#stage.keys().leader?.session == null && this.#shown().length > 0) this.count('shown');
  }

  /** The operator has a server started or promoted. `asked`: whose data the command can know of. */
  chosen(member: LeadMember, asked: 'agents' | 'agents and servers'): void {
    const { world } = this.#stage;
    const answers = ({ host }: LeadMember): boolean =>
      asked === 'agents and servers' &&
      host.server.state === 'up' &&
      !host.faults.refusesLogins &&
      !world.cluster.areApart(host.server, member.host.server);
    const reachable = world.members.filter((each) => this.#isReachable(each) || answers(each));
    const reach = this.#reachOf(member.host.server);
    const asFar = reachable.filter(({ host }) => this.#reachOf(host.server) >= reach);
    this.#choice = { member, atMs: world.time.nowMs(), reachable, asFar, shown: this.#shown() };
  }

  /** A manager stops a running primary for a failover, unless that primary has no manager. */
  failedOver(candidate: LeadMember): void {
    this.chosen(candidate, 'agents');
    const { world } = this.#stage;
    const demoted = this.#shown().find((each) => each !== candidate && (world.ha === 'beside' || hasAgent(each)));
    if (demoted?.host.faults.refusesLogins === false && !this.#regainsSlot(candidate, demoted))
      this.fail('needless outage', `the failover to ${candidate.name} demotes ${demoted.name}, which was shown to run`);
  }

  /** Replacing a running primary is worth an outage if a consumer gets its slot back. Before 16, only a trial shows that. */
  #regainsSlot(candidate: LeadMember, primary: LeadMember): boolean {
    const slots = [...this.#stage.world.slots.workload.consumers.keys()];
    const isUnknowable = (flaw: string): boolean =>
      this.#stage.world.slots.major < 16 && flaw.includes('vacuum removed');
    return slots.some((slot) => {
      const flaw = this.#flawOn(candidate, slot);
      return this.#flawOn(primary, slot) !== null && (flaw === null || isUnknowable(flaw));
    });
  }

  becameWritable(member: LeadMember): void {
    this.#writers.add(member);
    const { branch } = member.host.server;
    const choice = this.#choice;
    const isChosen = choice?.member === member && this.#stage.world.time.nowMs() - choice.atMs < consequenceMs;
    if (isChosen) {
      this.#choice = null;
      this.#judge(choice);
    }
    const isPromoted = branch !== this.#line?.branch && branch.records.length < 5;
    if (this.#line === null || isChosen || isPromoted) this.#line = { branch, writer: member };
  }

  /** The member's data is about to be replaced by that of `source`. */
  replacing(member: LeadMember, source: LeadMember): void {
    const lost = this.#commitsLacking(source, member);
    if (lost > 0) this.fail('lost commit', `the data of ${member.name} had ${lost} commits that ${source.name} lacks`);
  }

  /** The slot is about to be recreated at the present. */
  givingUp(slot: string): void {
    const keeper = this.#keepers(slot)[0];
    if (keeper !== undefined) this.fail('lost slot', `${slot} is recreated, although ${keeper.name} has a usable copy`);
  }

  dropping(member: LeadMember, slot: string): void {
    const keepers = this.#keepers(slot);
    if (keepers.length === 1 && keepers[0] === member)
      this.fail('lost slot', `the last usable copy of ${slot} is dropped on ${member.name}`);
  }

  #judge({ member, reachable, asFar, shown }: Choice): void {
    const first = shown.find((each) => each !== member && runsAsPrimary(each));
    if (first !== undefined)
      this.fail('second primary', `${member.name} accepts writes beside ${first.name}, which was shown to run`);
    const rivals = reachable.filter((each) => each !== member);
    for (const rival of rivals) {
      const lost = this.#commitsLacking(member, rival);
      if (lost > 0 || this.#commitsLacking(rival, member) > 0) this.count('commits');
      if (lost > 0) this.fail('lost commit', `${member.name} lacks ${lost} commits that ${rival.name} has`);
    }
    const equals = rivals.filter((rival) => asFar.includes(rival) && this.#isOnLine(rival));
    for (const slot of this.#stage.world.slots.workload.consumers.keys()) {
      const flaw = this.#flawOn(member, slot);
      const keeper = equals.find((rival) => this.#flawOn(rival, slot) === null);
      if (equals.some((rival) => (this.#flawOn(rival, slot) === null) !== (flaw === null))) this.count('slots');
      if (flaw !== null && keeper !== undefined)
        this.fail('lost slot', `${slot} is usable on ${keeper.name}, but not on ${member.name}: ${flaw}`);
    }
  }

  /** The reachable members on which the consumer could continue without the loss of a commit. */
  #keepers(slot: string): readonly LeadMember[] {
    const { world } = this.#stage;
    const writer = this.#line?.writer;
    if (writer === undefined) return [];
    const hasAll = (member: LeadMember): boolean =>
      member === writer ||
      streamsFrom(world, member, writer) ||
      (runsAsStandby(member) && this.#commitsLacking(member, writer) === 0);
    // Only a former primary can know that the consumer has read beyond its last published position.
    const published = this.#stage.keys().status?.value?.extras?.lost.get(slot)?.from ?? Infinity;
    const isProvable = (member: LeadMember): boolean =>
      this.#writers.has(member) || (member.host.server.logical(slot)?.confirmed ?? 0n) <= published;
    return world.members
      .filter(isProvable)
      .filter(
        (member) =>
          this.#isReachable(member) && hasAll(member) && this.#isOnLine(member) && this.#flawOn(member, slot) === null,
      );
  }

  #flawOn({ host: { server } }: LeadMember, slot: string): string | null {
    const consumer = this.#stage.world.slots.workload.consumers.get(slot);
    return flawOf(server, slot, server.logical(slot), consumer?.position ?? 0n)?.what ?? null;
  }

  #shown(): readonly LeadMember[] {
    const nowMs = this.#stage.world.time.nowMs();
    return [...this.#shownSinceMs].filter(([, sinceMs]) => nowMs - sinceMs >= publishedMs).map(([member]) => member);
  }

  /** The data of a server that does not start is out of reach. */
  #isReachable(member: LeadMember): boolean {
    const { host } = member;
    const heardMs = this.#stage.world.time.nowMs() - (this.#heardSinceMs.get(member) ?? Infinity);
    return hasAgent(member) && heardMs >= publishedMs && !host.faults.startFails && host.directory === 'cluster';
  }

  /** An agent that follows a killed one can report nothing until the former's session has ended. */
  #holdsKey(member: LeadMember): boolean {
    const { world, names } = this.#stage;
    const own = member.agent?.turn?.view.session;
    const holder = world.consul.state.keys.get(memberKey(names, member.name))?.session;
    return hasAgent(member) && own?.kind === 'held' && own.id === holder;
  }

  /** How many commits of the line `other` has and `member` lacks. */
  #commitsLacking(member: LeadMember, other: LeadMember): number {
    if (this.#line === null) return 0;
    const from = this.#reachOf(member.host.server);
    const to = this.#acknowledgedOn(other);
    return to <= from ? 0 : this.#line.branch.read(from, to).filter(({ kind }) => kind === 'commit').length;
  }

  /** A synchronous primary has not acknowledged what only it has. */
  #acknowledgedOn(member: LeadMember): Lsn {
    const reach = this.#reachOf(member.host.server);
    if (member !== this.#line?.writer || (member.host.synchronousStandbyNames ?? '') === '') return reach;
    const others = othersThan(this.#stage.world, member).map(({ host }) => this.#reachOf(host.server));
    return minLsn(reach, others.reduce(maxLsn, 0n));
  }

  #isOnLine({ host: { server } }: LeadMember): boolean {
    return this.#reachOf(server) === server.received;
  }

  /** Up to where the server's WAL is that of the line. */
  #reachOf({ branch, received }: PgServer): Lsn {
    let end = received;
    for (let own: Branch | null = branch; own !== null; own = own.parent) {
      let limit = end;
      for (let line = this.#line?.branch ?? null; line !== null; line = line.parent) {
        if (line === own) return limit;
        limit = minLsn(limit, line.forkLsn);
      }
      end = minLsn(end, own.forkLsn);
    }
    return 0n;
  }
}
