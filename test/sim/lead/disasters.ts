// Losses that the cluster may not get over by itself.

import { decodeSync, decodeTerms } from '../../../src/consul/codec/lead.ts';
import type { Random } from '../random.ts';
import { simKeys } from '../sim-agent.ts';
import type { SimConsul } from '../sim-consul.ts';
import type { LeadMember, LeadWorld } from './lead-world.ts';
import { once, othersThan, remove } from './scene-moves.ts';

/** Strikes a cluster that has a primary. Returns after how many milliseconds every host that comes back is back. */
export type Disaster = (world: LeadWorld, random: Random, leader: LeadMember) => number;

export function replaceConsul(world: LeadWorld, afterMs: number): void {
  world.trace.add('consul', 'is lost');
  world.tally.count('Consuls replaced');
  world.consul.stop();
  world.hasLostConsul = true;
  world.time.in(afterMs, () => {
    world.trace.add('consul', 'starts empty');
    world.consul.start('lost');
  });
}

/** Their Consul agents join `other`; undefined = the world's Consul again. */
export function moveAgents(world: LeadWorld, members: readonly LeadMember[], other: SimConsul | undefined): void {
  for (const member of members) {
    world.trace.add(member.name, 'reaches another Consul');
    (member.otherConsul ?? world.consul).resetConnections(member.consulLink);
    member.otherConsul = other;
  }
}

export function shuffled<T>(random: Random, items: readonly T[]): T[] {
  return items
    .map((item) => ({ item, rank: random.next() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ item }) => item);
}

export const shutdownMs = 8_000;

/** One after the other, as `systemctl stop` does it: a leader hands over. */
export function shutDown(world: LeadWorld, order: readonly LeadMember[]): number {
  for (const [at, member] of order.entries()) {
    world.time.in(at * shutdownMs, () => member.agent?.stop());
    world.time.in((at + 1) * shutdownMs - 1_000, () => world.killHost(member));
  }
  return order.length * shutdownMs;
}

export function boot(world: LeadWorld, order: readonly LeadMember[], fromMs: number, gapMs: () => number): number {
  let atMs = fromMs;
  for (const member of order) {
    world.time.in(atMs, () => startBesideData(world, member));
    atMs += member === order.at(-1) ? 0 : gapMs();
  }
  return atMs;
}

/** An empty host that is alone in an empty Consul makes a new cluster, as on the first day (N15). */
function startBesideData(world: LeadWorld, member: LeadMember): void {
  const { keys } = world.consul.state;
  const isKnown = (): boolean => [...keys.values()].some(({ value }) => value?.includes(member.host.systemIdentifier));
  once(
    world,
    () => member.host.directory === 'cluster' || (world.consul.running && isKnown()),
    () => world.startAgent(member),
    200,
  );
}

function bootSome(world: LeadWorld, random: Random, fromMs: number): number {
  const order = shuffled(random, world.members).slice(random.pick([0, 0, 1, 2]));
  return boot(world, order, fromMs, () => random.pick([0, 0, 3_000, 35_000]));
}

/** Each is true from that step of the promotion on. */
export const promotionSteps = {
  key: ({ consul: { state } }, { name }) => state.ownerOf(state.keys.get(simKeys.leader)?.session ?? null) === name,
  term: (world, { name }) => decodeTerms(valueOf(world, simKeys.terms), () => undefined)?.at(-1)?.leader === name,
  sync: (world, { name }) => decodeSync(valueOf(world, simKeys.sync), () => undefined)?.leader === name,
  promoting: (_world, { host }) => host.isPromoting,
  promoted: (_world, { host: { server } }) => server.state === 'up' && server.role === 'primary',
} satisfies Record<string, (world: LeadWorld, member: LeadMember) => boolean>;

export type PromotionStep = keyof typeof promotionSteps;

function valueOf({ consul }: LeadWorld, key: string): string {
  return consul.state.keys.get(key)?.value ?? '';
}

/** The leader's agent is restarted, which hands over. The candidate's host, or its server for good, then dies at that step. */
export function killCandidate(
  world: LeadWorld,
  leader: LeadMember,
  step: PromotionStep,
  what: 'host' | 'server',
): number {
  const untilMs = world.time.nowMs() + shutdownMs;
  const candidate = () => othersThan(world, leader).find((member) => promotionSteps[step](world, member));
  once(
    world,
    () => candidate() !== undefined || world.time.nowMs() >= untilMs,
    () => {
      const found = candidate();
      if (found === undefined) return;
      world.tally.count(`candidates that died at the step ${step}`);
      if (what === 'host') remove(world, found);
      else found.host.crash('its disk is full');
      found.host.faults.startFails = what === 'server';
    },
    1,
  );
  return boot(world, [leader], shutDown(world, [leader]), () => 0);
}

export const disasters: Readonly<Record<string, Disaster>> = {
  'orderly shutdowns before an empty Consul': (world, random) => {
    const downMs = shutDown(world, shuffled(random, world.members));
    world.time.in(downMs, () => replaceConsul(world, 1_000));
    return bootSome(world, random, downMs + random.pick([0, 2_000]));
  },
  'power failures before an empty Consul': (world, random, leader) => {
    // With a failover in between, two members have data that last ran as the primary.
    const downMs = random.pick([0, 35_000]);
    world.killHost(leader);
    world.time.in(downMs, () => {
      for (const member of world.members) world.killHost(member);
      replaceConsul(world, 1_000);
    });
    return bootSome(world, random, downMs + 2_000);
  },
  'empty Consuls under running agents': (world, random) => {
    const downMs = random.pick([100, 5_000, 30_000]);
    if (random.chance(0.3)) world.killHost(random.pick(world.members));
    replaceConsul(world, downMs);
    return downMs;
  },
  'leaders lost with Consul': (world, random, leader) => {
    const downMs = random.pick([100, 15_000]);
    world.killHost(leader);
    replaceConsul(world, downMs);
    if (random.chance(0.5)) return downMs;
    // The checks compare the copies with the last primary's slots until there is a new one.
    const slots = [...leader.host.server.slots];
    leader.host.removeData();
    for (const [name, slot] of slots) leader.host.server.slots.set(name, slot);
    return boot(world, [leader], downMs, () => 0);
  },
  'candidates that die': (world, random, leader) =>
    killCandidate(
      world,
      leader,
      random.pick(Object.keys(promotionSteps) as PromotionStep[]),
      random.pick(['host', 'host', 'server']),
    ),
  'hosts that stay away': (world, random) => {
    const order = shuffled(random, world.members);
    const gapMs = random.pick([0, 8_000, 35_000]);
    if (random.chance(0.3)) world.writeConfig({ ...world.config, pause: true });
    for (const [at, member] of order.entries()) world.time.in(2_000 + at * gapMs, () => world.killHost(member));
    return bootSome(world, random, 3_000 + order.length * gapMs);
  },
};
