// What a seed stands for. The plan depends on the seed alone; the timing of real servers does not.

import { Random } from '../../sim/random.ts';
import { defaultOptions, type ConsumerName, type LabOptions } from './options.ts';

export const faultNames = [
  'none',
  'power-off',
  'isolate',
  'deaf',
  'mute',
  'cut-consul',
  'cut-replication',
  'loss',
  'consul-leader-off',
  'blackout',
  'subscriber-off',
  'crash-postgres',
  'crash-consul',
  'kill-agent',
  'stop-agent',
  'freeze-agent',
] as const;
export const actionNames = [
  'none',
  'switchover',
  'failover',
  'restart',
  'rolling-restart',
  'reinit',
  'reload',
  'pause',
  'toggle-synchronous',
  'rewrite-catalog',
  'pause-resume',
  'pause-reboot',
  'reboot',
  'reinit-from-backup',
  'replace-host',
  'return-host',
  'replace-agent',
  'upgrade',
  'step-clock',
  'slow-name',
  'slow-dns',
] as const;

export const disasterNames = [
  'empty-consul',
  'empty-boot',
  'leader-lost-with-consul',
  'unmanaged-primary',
  'candidate-dies',
] as const;
export const promotionSteps = ['key', 'term', 'sync', 'promoted'] as const;

export type Action = (typeof actionNames)[number];
export type Role = 'leader' | 'first' | 'second';

export interface Disaster {
  readonly name: (typeof disasterNames)[number];
  /** For `empty-boot`. */
  readonly stopOrder: readonly Role[];
  readonly bootOrder: readonly Role[];
  /** For `candidate-dies`. */
  readonly step: (typeof promotionSteps)[number];
}

export interface Round {
  /** In the place of a fault and an action. */
  readonly disaster?: Disaster;
  readonly fault: (typeof faultNames)[number];
  readonly faultOn: Role;
  readonly seconds: number;
  readonly action: Action;
  readonly actionOn: Role;
  /** From the start of the fault; negative if the action comes first. */
  readonly actionAfterSeconds: number;
  /** Stopped for the whole round. */
  readonly absent: readonly ConsumerName[];
  /** WAL segments that are used up before the fault. */
  readonly segments: number;
  /** For `step-clock`; negative sets the clock back. */
  readonly stepSeconds?: number;
}

/** If the first action is `upgrade`, the cluster starts with the agents of the last release. */
export interface RandomPlan {
  readonly options: Partial<LabOptions>;
  readonly rounds: readonly Round[];
}

export const modeNames = ['asynchronous', 'synchronous', 'quorum'] as const;
export type Mode = (typeof modeNames)[number];

/** A plan with fewer rounds is the beginning of a longer one. `mode` overrides the seed's choice, and no round changes it. */
export function planOf(seed: number, rounds: number, mode?: Mode): RandomPlan {
  const random = new Random(seed);
  const options: Partial<LabOptions> = {
    layout: random.pick(['colocated', 'apart'] as const),
    major: random.pick([15, 18]),
    secure: random.chance(0.2),
    synchronous: random.chance(0.5),
    failsafe: random.chance(0.25),
    archiving: random.chance(0.5),
    maxSlotWalKeepSize: random.pick(['-1', '-1', '64MB', '256MB']),
    byName: random.chance(0.5),
    backup: true,
    steppingClock: true,
  };
  const startsWithRelease = random.chance(0.25);
  const planned = Array.from({ length: rounds }, (_, index) =>
    roundOf(random.fork(), index === 0 && startsWithRelease ? ['upgrade'] : actionsFor(options)),
  ).map((round, index) => (index === disasterRound ? withDisaster(round, seed) : round));
  if (mode === undefined)
    return { options: { ...options, quorum: options.synchronous === true && seed % 2 === 0 }, rounds: planned };
  return {
    options: { ...options, synchronous: mode !== 'asynchronous', quorum: mode === 'quorum' },
    rounds: planned.map((round) => (round.action === 'toggle-synchronous' ? { ...round, action: 'none' } : round)),
  };
}

/** By then Consul's indexes are far above those of a new one. */
const disasterRound = 2;

function withDisaster(round: Round, seed: number): Round {
  const random = new Random(seed, 1);
  const order = (): Role[] =>
    (['leader', 'first', 'second'] as const)
      .map((role) => ({ role, rank: random.next() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ role }) => role);
  const name = disasterNames[seed % disasterNames.length]!;
  const disaster = { name, stopOrder: order(), bootOrder: order(), step: random.pick(promotionSteps) };
  return { ...round, fault: 'none', action: 'none', segments: 0, disaster };
}

/** The actions that only some labs can play. They are drawn twice as often there. */
const conditions: Readonly<Partial<Record<Action, (options: Partial<LabOptions>) => boolean>>> = {
  'reinit-from-backup': ({ archiving }) => archiving === true,
  'replace-host': ({ layout }) => layout === 'apart',
  'return-host': ({ layout }) => layout === 'apart',
  'slow-name': ({ byName }) => byName === true,
  'slow-dns': ({ byName }) => byName === true,
};

function actionsFor(options: Partial<LabOptions>): readonly Action[] {
  const offered = actionNames.filter((action) => conditions[action]?.(options) ?? action !== 'upgrade');
  return ['none', 'switchover', ...offered, ...offered.filter((action) => action in conditions)];
}

function roundOf(random: Random, actions: readonly Action[]): Round {
  const action = random.pick(actions);
  const needsStandby = action === 'failover' || action === 'reinit' || action === 'reinit-from-backup';
  const fault = random.pick(['power-off', 'power-off', 'isolate', ...faultNames] as const);
  const faultOn = random.pick<Role>(['leader', 'leader', 'leader', 'first', 'second']);
  const actionOn = random.pick<Role>(needsStandby ? ['first', 'second'] : ['leader', 'first', 'second']);
  return {
    fault,
    faultOn,
    seconds: random.pick([3, 12, 40]),
    action,
    // A name is slow because its host is in trouble.
    actionOn: action === 'slow-name' ? faultOn : actionOn,
    actionAfterSeconds: random.int(-6, 6),
    absent: defaultOptions.consumers.filter(() => random.chance(0.25)),
    segments: random.pick([0, 0, 0, 2, 6]),
    ...(action === 'step-clock' ? { stepSeconds: random.pick([-3_600, -20, 20, 300, 3_600]) } : {}),
  };
}
