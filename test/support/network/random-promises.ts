// What slotkeeper promises in a round of the random mode. In every round, at most one server accepts writes, no replicated row is
// lost, no consumer misses a change unreported, and no unrelated server is touched.

import type { LabOptions } from './options.ts';
import type { Round } from './random-plan.ts';
import { electionSeconds, failoverSeconds } from './scenarios.ts';
import type { Scenario } from './trial.ts';

export type Promises = Omit<Scenario, 'play'>;

/** The budgets of the scenarios are for this one. */
export const defaultTtl = 30;
/** Enough for a switchover or a restart. */
const calmSeconds = 15;
/** For a new Consul, the operator's patience, and a failover. */
const disasterSeconds = 150;

export function promisesOf(
  round: Round,
  { consumers, maxSlotWalKeepSize }: Pick<LabOptions, 'consumers' | 'maxSlotWalKeepSize'>,
  ttl: number,
): Promises {
  const { fault, action, actionOn, segments, disaster } = round;
  if (disaster !== undefined) {
    const losesPrimary = disaster.name === 'candidate-dies' || disaster.name === 'leader-lost-with-consul';
    const losesRows = losesPrimary ? 'if_asynchronous' : undefined;
    return { budgetSeconds: disasterSeconds + 2 * round.seconds, losesRows, gapsIn: [], watchSeconds: 4 };
  }
  const hasFault = fault !== 'none' && fault !== 'subscriber-off';
  const endsHost = ['reboot', 'pause-reboot', 'replace-host', 'return-host'].includes(action);
  const endsLeader = endsHost && actionOn === 'leader';
  const stopsPrimary =
    action === 'switchover' ||
    action === 'failover' ||
    action === 'rolling-restart' ||
    (action === 'restart' && actionOn === 'leader');
  // A leader that is rebooted during a pause is back before the pause ends, so it has no successor.
  const mayFailOver = hasFault || (endsLeader && action !== 'pause-reboot');
  const overridesSynchronous = action === 'failover' || action === 'toggle-synchronous';
  const rebuildsStandby =
    action === 'reinit' || action === 'reinit-from-backup' || (action === 'replace-host' && !endsLeader);
  // A rebuilt standby can be promoted before it has its slots.
  const canLoseSlots = (maxSlotWalKeepSize === '64MB' && segments > 0) || (rebuildsStandby && hasFault);

  const failover = Math.ceil((failoverSeconds * ttl) / defaultTtl);
  // The fault and the loss of a host may begin at different times. A Consul election and a failover follow the later one.
  const troubleSeconds = hasFault ? round.seconds + (endsHost ? Math.abs(round.actionAfterSeconds) : 0) : 0;
  const budgetSeconds = hasFault || endsLeader ? troubleSeconds + electionSeconds + failover : calmSeconds;
  return {
    budgetSeconds,
    // Commits wait for a synchronous standby that is silent.
    ...(endsHost && failover > budgetSeconds ? { synchronousBudgetSeconds: failover } : {}),
    ...(hasFault || endsLeader || stopsPrimary ? {} : { keepsPrimary: true }),
    losesRows: mayFailOver ? (overridesSynchronous ? 'always' : 'if_asynchronous') : undefined,
    gapsIn: canLoseSlots ? consumers : [],
    watchSeconds: 4,
  };
}

export function describePromises(promises: Promises): string {
  const { budgetSeconds, synchronousBudgetSeconds, keepsPrimary, losesRows, gapsIn = [] } = promises;
  const losses = {
    never: 'no acknowledged row is lost',
    if_asynchronous: 'only an asynchronous failover may lose the unreplicated tail',
    always: 'a failover may lose the unreplicated tail',
  };
  const ifSynchronous = synchronousBudgetSeconds === undefined ? '' : ` (synchronous ${synchronousBudgetSeconds} s)`;
  return [
    ...(keepsPrimary ? ['the primary keeps running'] : []),
    losses[losesRows ?? 'never'],
    gapsIn.length === 0 ? 'no slot has a gap' : 'gaps are recorded',
    `at most ${budgetSeconds} s without writes${ifSynchronous}`,
  ].join(', ');
}
