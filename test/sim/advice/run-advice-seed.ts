import { assess } from '../../../src/cluster/assessment.ts';
import type { Ha } from '../../../src/domain/ha.ts';
import { sentenceOf } from '../../../src/domain/reason.ts';
import type { Counts } from '../tally.ts';
import { hasAgent, runsAsPrimary } from './by-hand.ts';
import { strike, weaken } from './incidents.ts';
import { Operator } from './operator.ts';
import { linesOf } from './printed.ts';
import type { Properties } from './properties.ts';
import { Stage } from './stage.ts';

export interface AdviceReport {
  readonly seed: number;
  /** What kind of cluster it was. */
  readonly cluster: string;
  readonly failure: Properties['failure'];
  readonly counts: Counts;
  /** Equal for two runs that did the same. */
  readonly digest: string;
  /** The incidents, each change of the status, each step, and the last status in full. */
  readonly story: readonly string[];
  /** The same, with what the servers and agents did. */
  readonly lastLines: readonly string[];
}

const modes: readonly Ha[] = ['manage', 'observe', 'beside', 'observe'];
const lookEveryMs = 1_000;
const setUpMs = 90_000;
/** Sessions expire, a long lease ends, and a new copy becomes ready. */
const withoutStepMs = 120_000;
const repairMs = 300_000;

/** One history: a healthy cluster, an incident, often a second one, and the operator. The report says what it has found. */
export async function runAdviceSeed(seed: number): Promise<AdviceReport> {
  const stage = new Stage(seed, modes[seed % modes.length]!);
  const { world, properties } = stage;
  const random = world.random.fork();
  const operator = new Operator(stage, random.int(3_000, 8_000));
  await setUp(stage, operator);
  if (properties.failure === null) {
    const blowInMs = random.int(2_500, 6_000);
    weaken(stage, random, blowInMs);
    stage.later(blowInMs, () => strike(stage, random));
    if (random.chance(0.4)) stage.later(blowInMs + random.int(500, 40_000), () => strike(stage, random));
    // The operator comes later, or a pause would be over before the incident.
    properties.observe();
    await pass(stage, blowInMs);
    await repair(stage, operator);
  }
  for (const member of world.members) {
    for (const { why } of member.agent?.turn?.plan.holds ?? [])
      world.trace.add(member.name, `waits: ${sentenceOf(why)}`);
    world.killAgent(member);
  }
  await new Promise((resolve) => setImmediate(resolve));
  return {
    seed,
    cluster: `${world.ha}, PostgreSQL ${world.slots.major}, synchronous mode ${world.config.synchronousMode}`,
    failure: properties.failure,
    counts: world.tally.counts,
    digest: world.trace.digest(),
    story: [...stage.story.tail(), 'The last status:', ...(operator.printed === null ? [] : linesOf(operator.printed))],
    lastLines: world.trace.tail(),
  };
}

async function setUp(stage: Stage, operator: Operator): Promise<void> {
  const { world, properties } = stage;
  world.slots.stir();
  await pass(stage, world.ha === 'manage' ? 0 : 2_000);
  for (const member of world.members) world.startAgent(member);
  const isReady = (): boolean => {
    const { health, outlook } = assess(stage.keys());
    return health === 'ok' && outlook.standbys.filter(({ slots }) => slots.length > 0).length === 2;
  };
  while (!isReady() && world.time.nowMs() < setUpMs && properties.failure === null) await pass(stage, lookEveryMs);
  if (isReady()) return;
  operator.look();
  properties.fail('never healthy', 'the cluster was not healthy before the incident');
}

async function repair(stage: Stage, operator: Operator): Promise<void> {
  const { world, properties } = stage;
  while (properties.failure === null) {
    properties.observe();
    paceClients(stage);
    operator.look();
    const nowMs = world.time.nowMs();
    if (nowMs > stage.calmAtMs && operator.printed?.health === 'ok' && isRightlyOk(stage)) {
      if (operator.actedAtMs > 0) properties.count('health');
      return;
    }
    const health = `health is ${operator.printed?.health ?? ''}`;
    if (nowMs > Math.max(stage.calmAtMs, operator.actedAtMs) + withoutStepMs)
      properties.fail('no step', `${health}, and no step that can be run is printed`);
    if (nowMs > stage.calmAtMs + repairMs) properties.fail('never healthy', `${health} after all these steps`);
    await pass(stage, lookEveryMs);
  }
}

/** Clients work for two seconds in every ten: an agent of a busy cluster needs several times as long to simulate. */
function paceClients({ world }: Stage): void {
  world.writers.isAtRest = world.time.nowMs() % 10_000 >= 2_000;
  if (world.writers.isAtRest) world.slots.rest();
  else world.slots.stir();
}

/** The keys show an incident only after a while. */
function isRightlyOk(stage: Stage): boolean {
  const { members } = stage.world;
  const listed = members.filter(({ name }) => stage.keys().members.has(name));
  const run = listed.every((member) => hasAgent(member) && member.host.server.state === 'up' && member.host.isIdle);
  return run && members.filter(runsAsPrimary).length === 1;
}

async function pass({ world: { time }, properties }: Stage, ms: number): Promise<void> {
  if (properties.failure === null) await time.run(time.nowMs() + ms, () => properties.failure === null);
}

/** What to show of a history that went wrong. */
export function explainAdvice({ seed, cluster, failure, story }: AdviceReport): string {
  return [
    `seed ${seed} (${cluster}): ${failure === null ? 'no failure' : `${failure.fault}: ${failure.what}`}`,
    ...story,
    `Replay it: SLOTKEEPER_ADVICE_SEED=${seed} npm test -- test/sim/advice`,
  ].join('\n');
}
