// With `ha: observe`: what remains of a dead primary, its key or its data, must not pass for the primary.

import { expect, test } from 'vitest';
import { assess } from '../../src/cluster/assessment.ts';
import type { ServerChanges } from './server-changes.ts';
import { simKeys } from './sim-agent.ts';
import { type Member, type Witness, World } from './world.ts';

const ignore = (): void => undefined;
const witness: Witness = {
  changes: new Proxy({} as ServerChanges, { get: () => ignore }),
  committed: ignore,
  turned: ignore,
  began: ignore,
  promoting: ignore,
  bug: (_name, error) => {
    throw error;
  },
};

function loseHost(world: World, member: Member): void {
  world.killAgent(member);
  member.server.crash();
}

const pass = (world: World, ms: number, goesOn = () => true): Promise<number> =>
  world.time.run(world.time.nowMs() + ms, goesOn);

function leaderOf({ consul: { state } }: World): string | null {
  return state.ownerOf(state.keys.get(simKeys.leader)?.session ?? null);
}

/** Three members. The host of the first has just died, the second is promoted, and the third follows it. */
async function afterPromotion(seed: number) {
  const world = new World(seed, () => witness, {}, 80);
  expect(world.members).toHaveLength(3);
  const [former, promoted, standby] = world.members as readonly [Member, Member, Member];
  for (const member of world.members) world.startAgent(member);
  await pass(world, 10_000);
  loseHost(world, former);
  promoted.server.promote(former.server.branch.timeline + 1);
  world.ha.primary = promoted.server;
  world.ha.attach(standby.server, promoted.server);
  return { world, former, promoted, standby };
}

test('while the key of a dead primary outlasts a promotion, no second successor is named', async () => {
  const { world, former, standby } = await afterPromotion(1);
  await pass(world, 4_000);
  expect(leaderOf(world)).toBe(former.name);
  expect(assess(standby.agent!.turn!.view.consul.keys!)).toMatchObject({
    health: 'critical',
    outlook: { successor: null, reason: { code: 'already_promoted' } },
  });
  for (const member of world.members) world.killAgent(member);
});

test('in an empty Consul, a former primary leaves the leader key alone while a standby is on a later timeline', async () => {
  const { world, former, promoted } = await afterPromotion(1);
  await pass(world, 90_000, () => leaderOf(world) !== promoted.name);
  expect(leaderOf(world)).toBe(promoted.name);
  await pass(world, 5_000);
  loseHost(world, promoted);
  world.consul.stop();
  world.consul.start('lost');
  await pass(world, 10_000);
  former.server.start(world.time.nowMs());
  world.startAgent(former);
  await pass(world, 20_000, () => leaderOf(world) === null);
  expect(leaderOf(world)).toBeNull();
  expect(former.agent?.turn?.plan.problems).toContainEqual(expect.objectContaining({ code: 'older_timeline' }));
  for (const member of world.members) world.killAgent(member);
});

test('a former primary that took the leader key by outdated keys gives it back, and leaves status alone', async () => {
  const world = new World(1, () => witness, {}, 80);
  const [former, promoted] = world.members as readonly [Member, Member];
  for (const member of world.members) world.startAgent(member);
  await pass(world, 10_000);
  former.server.crash();
  await pass(world, 30_000, () => leaderOf(world) !== null);
  await pass(world, 2_000);
  former.consulLink.mode = 'black_hole';
  promoted.server.promote(former.server.branch.timeline + 1);
  world.ha.primary = promoted.server;
  await pass(world, 30_000, () => leaderOf(world) === null);
  expect(leaderOf(world)).toBe(promoted.name);
  await pass(world, 1_000);
  promoted.server.crash();
  await pass(world, 30_000, () => leaderOf(world) !== null);
  const status = world.consul.state.keys.get(simKeys.status);
  former.consulLink.mode = 'ok';
  former.server.start(world.time.nowMs());
  await pass(world, 30_000);
  expect(leaderOf(world)).toBeNull();
  expect(world.consul.state.keys.get(simKeys.status)).toEqual(status);
  expect(former.agent?.turn?.plan.problems).toContainEqual(expect.objectContaining({ code: 'older_timeline' }));
  for (const member of world.members) world.killAgent(member);
});
