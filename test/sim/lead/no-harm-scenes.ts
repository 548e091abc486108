import { healthChecks } from '../../../src/report/rest/health.ts';
import type { Random } from '../random.ts';
import { badConfigs } from '../scope-config.ts';
import { simKeys } from '../sim-agent.ts';
import { configJson } from './lead-config.ts';
import type { LeadScene } from './lead-scenes.ts';
import type { LeadMember, LeadWorld } from './lead-world.ts';
import { leaderOf, once, othersThan } from './scene-moves.ts';

/** The cluster gets its synchronous standby and its slot copies first. */
const settleMs = 20_000;
const archiveCommand = 'archive %p';
/** A restarted agent does not answer Consul's check until it has taken its lock back. */
const agentRestartMs = 10_000;

function goodConfig({ config }: LeadWorld): Record<string, unknown> {
  const document = JSON.parse(configJson(config)) as { postgresql: object };
  return { ...document, postgresql: { ...document.postgresql, parameters: { archive_command: archiveCommand } } };
}

function misspelled(word: string, random: Random): string {
  const at = random.int(0, word.length - 1);
  return random.pick([
    word.slice(0, at) + word.slice(at + 1),
    word.slice(0, at + 1) + word.slice(at),
    word.toUpperCase(),
  ]);
}

function invalidConfig(world: LeadWorld, random: Random): string {
  const error = random.pick<object>([{ check_timeline: 'perhaps' }, { synchronous_mode: 'majority' }, { ttl: 'soon' }]);
  return JSON.stringify({ ...goodConfig(world), ...error });
}

function restartAgent(world: LeadWorld, member: LeadMember): void {
  if (world.time.nowMs() < member.sparedUntilMs) return;
  member.sparedUntilMs = world.time.nowMs() + agentRestartMs;
  world.killAgent(member);
  world.startAgent(member);
}

type Mishap = (world: LeadWorld, random: Random, leader: LeadMember) => void;

/** Small mistakes, none of which breaks a server. */
export const mishaps: Readonly<Record<string, Mishap>> = {
  'invalid value': (world, random) => world.putByHand(simKeys.config, invalidConfig(world, random)),
  'garbled configuration': (world, random) => world.putByHand(simKeys.config, random.pick([...badConfigs, ''])),
  'misspelled key': (world, random) => {
    const key = random.pick([
      'slots',
      'synchronous_mode',
      'synchronous_mode_strict',
      'postgresql',
      'parameters',
      'plugin',
    ]);
    const text = JSON.stringify(goodConfig(world)).replace(`"${key}"`, `"${misspelled(key, random)}"`);
    world.putByHand(simKeys.config, text);
  },
  'deleted configuration': (world) => void world.consul.state.transact(null, [{ verb: 'delete', key: simKeys.config }]),
  'corrected configuration': (world) => world.putByHand(simKeys.config, JSON.stringify(goodConfig(world))),
  'takeover under an invalid configuration': (world, random, leader) => {
    leader.host.savedConfig = invalidConfig(world, random);
    world.putByHand(simKeys.config, leader.host.savedConfig);
    restartAgent(world, leader);
  },
  'restarted agent': (world, random) => restartAgent(world, random.pick(world.members)),
  'refused login': (world, random) => {
    const { faults } = random.pick(world.members).host;
    faults.refusesLogins = true;
    world.time.in(random.int(1_000, 25_000), () => (faults.refusesLogins = false));
  },
  'lost slot': (world, random) => {
    const slot = random.pick(world.members).host.server.logical('orders');
    if (slot !== undefined) slot.invalidation = 'wal_removed';
  },
  'impossible request': (world, random, { name }) => {
    const other = random.pick(othersThan(world, world.member(name))).name;
    const request = random.pick<unknown>([
      { leader: name, member: 'nobody' },
      { member: 'nobody' },
      { leader: name, member: name },
      { leader: 'nobody', member: other },
      { leader: name, member: other, scheduled_at: 'tomorrow' },
      { leader: 7, member: other },
      { leader: name, member: other, scheduled_at: '2001-01-01T00:00:00+00:00' },
    ]);
    world.putByHand(simKeys.failover, JSON.stringify(request));
  },
};

/** Why `primary.<scope>.service.consul` would not resolve to the leader; null = it would. */
function hiddenBecause({ consul, time }: LeadWorld, { name, agent, sparedUntilMs }: LeadMember): string | null {
  const service = consul.services.get(name)?.get(`sim/${name}`);
  if (service?.tags.includes('primary') !== true) return 'it is not registered as the primary';
  const failing = service.checks.find(({ id }) => (consul.checkStatuses.get(id) ?? 'passing') !== 'passing');
  if (failing !== undefined) return `its check ${failing.id} is not passing`;
  if (agent?.turn == null || time.nowMs() < sparedUntilMs) return null;
  const { nowMs, nowWallMs } = agent.turn.view;
  const answer = healthChecks['/primary']!(
    { turn: agent.turn, turnAtMs: nowMs, nowMs, nowWallMs },
    new URLSearchParams(),
  );
  return answer.kind === 'yes' ? null : `/primary fails: ${JSON.stringify(answer)}`;
}

function harmTo(world: LeadWorld, leader: LeadMember): string | null {
  const { isWritable, plan, synchronousStandbyNames } = leader.host;
  if (!isWritable) return 'it accepts no writes';
  if (plan?.parameters['archive_command'] !== archiveCommand) return 'it has lost archive_command';
  if (world.config.synchronousMode !== 'off' && !synchronousStandbyNames) return 'its commits wait for no standby';
  return hiddenBecause(world, leader);
}

/** The no-harm property. The checks of slots run in every scene, and find changes that disappear without a record. */
export const noHarmScenes = {
  smallMistakes: {
    config: { primaryStartTimeout: 0 },
    hasSlots: true,
    lastsMs: settleMs + 45_000,
    happens: (world, random) => {
      world.putByHand(simKeys.config, JSON.stringify(goodConfig(world)));
      const next = (): void => {
        const leader = leaderOf(world);
        if (leader === null) return;
        const [name, mishap] = random.pick(Object.entries(mishaps));
        world.trace.add('operator', name);
        world.tally.count(name);
        mishap(world, random, leader);
        world.time.in(random.int(100, 5_000), next);
      };
      world.time.in(settleMs + 1, next);
    },
    endsWith: (world) => {
      let harm: string | null = 'the cluster has no primary to begin with';
      world.time.in(settleMs, () => {
        const leader = leaderOf(world);
        if (leader === null) return;
        const isHarmed = (): boolean => (harm = harmTo(world, leader)) !== null;
        once(world, isHarmed, () => (harm = `primary ${leader.name} at ${world.time.nowMs()} ms: ${harm ?? ''}`), 50);
      });
      return () => harm;
    },
  },
} as const satisfies Record<string, LeadScene>;
