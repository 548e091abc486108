import { describe, expect, onTestFinished, test } from 'vitest';
import { noWitness, type Witness, witnessAfter } from '../../../src/agent/view/records/sightings.ts';
import { leaderHistoryDue, rosterDue } from '../../../src/agent/view/records/wanted.ts';
import { missingMembersIn } from '../../../src/cluster/roster.ts';
import { encodeFailover } from '../../../src/consul/codec/lead.ts';
import { encodeLeaderHistory, encodeRoster } from '../../../src/consul/codec/records.ts';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import type { ChangeCause } from '../../../src/domain/records.ts';
import { tellTurns } from '../../../src/report/changes/telling.ts';
import { failoversOf } from '../../../src/report/summaries/failovers.ts';
import { wordsOf } from '../../../src/report/words/wording.ts';
import { type AgentRun, simKeys } from '../sim-agent.ts';
import { LeadChecks } from './lead-checks.ts';
import { type LeadMember, LeadWorld } from './lead-world.ts';
import { leaderOf } from './scene-moves.ts';

/** A running cluster whose agents keep their records, as `keepRecords` does beside the real loop. */
async function recordedCluster() {
  const runs = new WeakMap<AgentRun, { witness: Witness; readonly tell: ReturnType<typeof tellTurns> }>();
  const fences: { readonly member: string; readonly level: string }[] = [];
  const writes: string[] = [];
  /** When the log says that a former leader was last seen. */
  const lastSeenAtMs: number[] = [];
  const write = (key: string, value: string, index = 0): void => {
    const result = world.consul.state.transact(null, [{ verb: 'cas', key, value, index }]);
    if (result.kind === 'done') writes.push(key);
  };
  const record = (run: AgentRun): void => {
    if (run.turn === null) return;
    const known = runs.get(run) ?? { witness: noWitness, tell: tellTurns() };
    const witness = witnessAfter(known.witness, run.turn.view);
    runs.set(run, { ...known, witness });
    for (const event of known.tell(run.turn)) {
      if (event.kind === 'leadership_changed' && event.silentMs !== null)
        lastSeenAtMs.push(world.time.nowMs() - event.silentMs);
      if (event.kind === 'primary_fenced') fences.push({ member: run.name, level: wordsOf(event, run.name).level });
    }
    const { keys, contact } = run.turn.view.consul;
    if (contact.kind !== 'good' || !world.consul.running || world.member(run.name).consulLink.mode !== 'ok') return;
    const [roster, tenures] = [rosterDue(witness), leaderHistoryDue(witness, null)];
    if (roster !== null) write(simKeys.roster, encodeRoster(roster), keys?.roster?.modifyIndex);
    if (tenures !== null) write(simKeys.leaderHistory, encodeLeaderHistory(tenures), keys?.leaderHistory?.modifyIndex);
  };
  const watched = (checked: LeadWorld): ReturnType<LeadChecks['witness']> => {
    const checks = new LeadChecks(checked).witness();
    return {
      ...checks,
      turned: (run) => {
        checks.turned(run);
        record(run);
      },
    };
  };
  const world: LeadWorld = new LeadWorld(5, watched, {}, 400, true);
  onTestFinished(() => {
    for (const member of world.members) world.killAgent(member);
  });
  const pass = (seconds: number): Promise<unknown> => world.time.run(world.time.nowMs() + seconds * 1_000, () => true);
  const keys = (): ClusterKeys => leaderOf(world)!.agent!.turn!.view.consul.keys!;
  world.writeConfig({
    ...{ ...world.config, ttl: 30, failsafeMode: false, synchronousMode: 'on', quorumCommit: false },
    primaryStartTimeout: 0,
  });
  for (const member of world.members) world.startAgent(member);
  await pass(30);
  return { world, pass, keys, fences, writes, lastSeenAtMs };
}

type Fault = (world: LeadWorld, leader: LeadMember) => void;

const switchover: Fault = (world, { name }) =>
  world.putByHand(simKeys.failover, encodeFailover({ leader: name, candidate: null, scheduledAt: null, force: false }));

const partition: Fault = (world, { consulLink }) => {
  consulLink.mode = 'black_hole';
  world.time.in(40_000, () => (consulLink.mode = 'ok'));
};

const consulOutage: Fault = (world) => {
  world.consul.stop();
  world.time.in(40_000, () => world.consul.start('kept'));
};

describe('the record of a leader change', () => {
  test.for<[string, ChangeCause, Fault, readonly [leastMs: number, mostMs: number], number]>([
    ['a switchover', 'switchover', switchover, [0, 5_000], 0],
    ['a crash of the server', 'server_crash', (_world, { host }) => host.crash('killed'), [0, 15_000], 0],
    ['a killed agent', 'agent_crash', (world, leader) => world.killAgent(leader), [0, 15_000], 0],
    ['a dead host', 'host_lost', (world, leader) => world.killHost(leader), [10_000, 40_000], 0],
    ['a leader that cannot reach Consul', 'consul_lost', partition, [0, 30_000], 1],
    ['an outage of Consul', 'consul_lost', consulOutage, [10_000, 60_000], 1],
  ])('after %s says %s', { timeout: 120_000 }, async ([, cause, fault, [leastMs, mostMs], fenceCount]) => {
    const { world, pass, keys, fences } = await recordedCluster();
    const former = leaderOf(world)!;
    const earlier = failoversOf(keys()).length;
    fault(world, former);
    await pass(90);
    const changes = failoversOf(keys()).toReversed().slice(earlier);
    expect(changes).toMatchObject([{ leader: leaderOf(world)!.name, former: former.name, cause }]);
    expect(changes[0]!.downtime?.ms).toBeGreaterThan(leastMs);
    expect(changes[0]!.downtime?.ms).toBeLessThan(mostMs);
    expect(fences).toEqual(Array.from({ length: fenceCount }, () => ({ member: former.name, level: 'error' })));
    expect(missingMembersIn(keys()).map(({ name }) => name)).toEqual(former.agent === null ? [former.name] : []);
  });

  test('says that a dead host was last seen before it died', { timeout: 120_000 }, async () => {
    const { world, pass, keys, lastSeenAtMs } = await recordedCluster();
    const diedAtMs = world.time.nowMs();
    lastSeenAtMs.length = 0;
    world.killHost(leaderOf(world)!);
    await pass(40);
    const { nowWallMs } = leaderOf(world)!.agent!.turn!.view;
    const inRoster = world.time.nowMs() - nowWallMs + missingMembersIn(keys())[0]!.lastSeenWallMs!;
    expect(lastSeenAtMs.length).toBeGreaterThan(1);
    for (const atMs of [...lastSeenAtMs, inRoster]) expect(Math.abs(atMs - diedAtMs)).toBeLessThan(3_000);
  });

  test('is not written at rest', { timeout: 120_000 }, async () => {
    const { pass, writes } = await recordedCluster();
    expect(new Set(writes)).toEqual(new Set([simKeys.roster, simKeys.leaderHistory]));
    writes.length = 0;
    await pass(60);
    expect(writes).toEqual([]);
  });
});
