import { describe, expect, test } from 'vitest';
import { defaultOptions } from '../support/network/options.ts';
import {
  actionNames,
  disasterNames,
  faultNames,
  planOf,
  promotionSteps,
  type Round,
} from '../support/network/random-plan.ts';
import { promisesOf, type Promises } from '../support/network/random-promises.ts';
import { describePlayed } from '../support/network/random-run.ts';

describe('the plan of the random mode', () => {
  const plans = Array.from({ length: 100 }, (_, seed) => planOf(seed, 5));
  const rounds = plans.flatMap(({ options, rounds }) =>
    rounds.map((round, index) => ({ ...options, ...round, index })),
  );
  const roundsWith = (...actions: readonly string[]): typeof rounds =>
    rounds.filter(({ action }) => actions.includes(action));

  test('depends on the seed alone, whatever the number of rounds', () => {
    for (const [seed, { options, rounds }] of plans.entries())
      expect(planOf(seed, 2)).toEqual({ options, rounds: rounds.slice(0, 2) });
    expect(new Set(plans.map((plan) => JSON.stringify(plan))).size).toBe(plans.length);
  });

  test('has every fault', () => {
    expect(new Set(rounds.map(({ fault }) => fault))).toEqual(new Set(faultNames));
  });

  test('has every disaster, every boot order and every step of a promotion', () => {
    const disasters = rounds.flatMap(({ disaster }) => disaster ?? []);
    const named = (name: string) => disasters.filter((each) => each.name === name);
    expect(new Set(disasters.map(({ name }) => name))).toEqual(new Set(disasterNames));
    expect(new Set(named('empty-boot').map(({ bootOrder }) => bootOrder.join())).size).toBe(6);
    expect(new Set(named('candidate-dies').map(({ step }) => step))).toEqual(new Set(promotionSteps));
  });

  test.each(actionNames)('has %s in the middle of a fault', (action) => {
    const inFault = roundsWith(action).filter(
      ({ fault, seconds, actionAfterSeconds }) =>
        fault !== 'none' && actionAfterSeconds >= 0 && actionAfterSeconds < seconds,
    );
    expect(inFault).not.toEqual([]);
  });

  test('has an action only where the lab can play it', () => {
    for (const round of roundsWith('reinit-from-backup'))
      expect(round).toMatchObject({ archiving: true, backup: true });
    for (const round of roundsWith('replace-host', 'return-host')) expect(round.layout).toBe('apart');
    for (const round of roundsWith('slow-name', 'slow-dns')) expect(round.byName).toBe(true);
    for (const round of roundsWith('step-clock')) expect(round.steppingClock).toBe(true);
    for (const round of roundsWith('upgrade')) expect(round.index).toBe(0);
  });

  test('steps clocks in both directions', () => {
    const directions = roundsWith('step-clock').map(({ stepSeconds = 0 }) => Math.sign(stepSeconds));
    expect(new Set(directions)).toEqual(new Set([-1, 1]));
  });
});

describe('the promises of a round', () => {
  const calm: Round = {
    fault: 'none',
    faultOn: 'leader',
    seconds: 12,
    action: 'none',
    actionOn: 'leader',
    actionAfterSeconds: 2,
    absent: [],
    segments: 0,
  };
  const promisesWith = (round: Partial<Round>, ttl = 30): Promises =>
    promisesOf({ ...calm, ...round }, defaultOptions, ttl);
  const unharmed = { budgetSeconds: 15, keepsPrimary: true, losesRows: undefined, gapsIn: [] };

  test.each(['pause', 'pause-resume', 'replace-agent', 'upgrade', 'step-clock', 'slow-name', 'slow-dns'] as const)(
    '%s excuses nothing',
    (action) => {
      expect(promisesWith({ action })).toMatchObject(unharmed);
      expect(promisesWith({ action, fault: 'isolate' })).toEqual(promisesWith({ fault: 'isolate' }));
    },
  );

  test.each(['reboot', 'pause-reboot', 'replace-host', 'return-host'] as const)(
    '%s of a standby only delays synchronous commits',
    (action) => {
      expect(promisesWith({ action, actionOn: 'first' })).toMatchObject({ ...unharmed, synchronousBudgetSeconds: 35 });
    },
  );

  test("a reboot of the leader's host may lose asynchronous commits, but not during a pause", () => {
    expect(promisesWith({ action: 'reboot' }).losesRows).toBe('if_asynchronous');
    expect(promisesWith({ action: 'pause-reboot' }).losesRows).toBeUndefined();
  });

  test('only a forced failover or a change of the mode may lose synchronous commits', () => {
    const losing = actionNames.filter((action) => promisesWith({ action, fault: 'power-off' }).losesRows === 'always');
    expect(losing).toEqual(['failover', 'toggle-synchronous']);
  });

  test('only a standby that is rebuilt during a fault may lack slots', () => {
    const withGaps = (fault: Round['fault']): readonly string[] =>
      actionNames.filter((action) => promisesWith({ action, actionOn: 'first', fault }).gapsIn?.length !== 0);
    expect(withGaps('none')).toEqual([]);
    expect(withGaps('power-off')).toEqual(['reinit', 'reinit-from-backup', 'replace-host']);
  });

  test('only the time of the failover grows with ttl', () => {
    expect([30, 60].map((ttl) => promisesWith({ fault: 'isolate' }, ttl).budgetSeconds)).toEqual([67, 102]);
  });
});

test('the report counts the actions that were carried out and those that were tried', () => {
  const report = describePlayed([
    { action: 'reboot', isDone: true },
    { action: 'reboot', isDone: false },
  ]);
  expect(report.split(', ')).toEqual(expect.arrayContaining(['reboot 1/2', 'upgrade 0/0']));
});
