import { afterAll, describe, expect, test } from 'vitest';
import { encodeFailover } from '../../../src/consul/codec/lead.ts';
import { tellTurns } from '../../../src/report/changes/telling.ts';
import { wordsOf } from '../../../src/report/words/wording.ts';
import { type AgentRun, simKeys } from '../sim-agent.ts';
import { LeadChecks } from './lead-checks.ts';
import { LeadWorld } from './lead-world.ts';
import { leaderOf } from './scene-moves.ts';

interface Line {
  readonly member: string;
  readonly level: string;
  readonly text: string;
}

/** What the agents of a cluster log at INFO and above, while people and machines do what the tests say. */
describe('the log of a cluster', () => {
  const lines: Line[] = [];
  const tellers = new WeakMap<AgentRun, ReturnType<typeof tellTurns>>();
  const log = (run: AgentRun): void => {
    if (run.turn === null) return;
    const tell = tellers.get(run) ?? tellTurns();
    tellers.set(run, tell);
    for (const event of tell(run.turn)) {
      const { level, text } = wordsOf(event, run.name);
      if (level !== 'debug') lines.push({ member: run.name, level, text });
    }
  };
  const watched = (world: LeadWorld): ReturnType<LeadChecks['witness']> => {
    const witness = new LeadChecks(world).witness();
    return {
      ...witness,
      turned: (run) => {
        witness.turned(run);
        log(run);
      },
    };
  };
  const world = new LeadWorld(5, watched, {}, 400, true);
  const leader = () => leaderOf(world)!;
  const loud = () => lines.filter(({ level }) => level !== 'info');

  /** What is logged from now on, for so many seconds. */
  async function saidIn(seconds: number): Promise<readonly Line[]> {
    lines.length = 0;
    await world.time.run(world.time.nowMs() + seconds * 1_000, () => true);
    return [...lines];
  }

  afterAll(() => {
    for (const member of world.members) world.killAgent(member);
  });

  test('a cluster that is started has nothing for anybody to do', async () => {
    world.writeConfig({ ...world.config, ttl: 30, failsafeMode: false, synchronousMode: 'on', quorumCommit: false });
    for (const member of world.members) world.startAgent(member);
    await saidIn(30);
    expect(loud()).toEqual([]);
  });

  test('at rest nothing is said', async () => {
    expect(await saidIn(30)).toEqual([]);
  });

  test('a switchover is a story of a few lines, without a warning', async () => {
    const former = leader().name;
    const request = { leader: former, candidate: null, scheduledAt: null, force: false };
    world.putByHand(simKeys.failover, encodeFailover(request));
    const said = await saidIn(30);
    expect(leader().name).not.toBe(former);
    expect(loud()).toEqual([]);
    expect(said[0]).toMatchObject({
      member: former,
      text: expect.stringContaining('is handing over, as requested') as string,
    });
    expect(said.map(({ text }) => text)).toContainEqual(
      expect.stringMatching(`^${leader().name} is the primary now, promoted in `),
    );
    expect(said.length).toBeLessThan(15);
  });

  test('a failover that goes well warns once, on the new leader; its end is announced before', async () => {
    const dead = leader();
    world.killHost(dead);
    const said = await saidIn(50);
    expect(loud()).toEqual([
      { member: leader().name, level: 'warn', text: expect.stringContaining(`${dead.name} is gone`) as string },
    ]);
    const announced = said.filter(({ text }) => text.startsWith(`There is no leader: ${dead.name} is gone`));
    expect(announced).toHaveLength(1);
    expect(announced[0]!.text).toContain(leader().name);
  });
});
