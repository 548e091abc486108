import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/commands/exit-code.ts';
import { UsageError } from '../../../src/commands/failure.ts';
import { flush } from '../../../src/commands/maintenance/flush.ts';
import { remove } from '../../../src/commands/maintenance/remove.ts';
import { managedRest } from '../../support/managed-rest.ts';
import { someConsul, type SomeConsul } from './some-consul.ts';

describe('what takes back and removes', () => {
  let some: SomeConsul;
  let scope = '';
  let scopes = 0;

  beforeAll(async () => {
    some = await someConsul();
  });
  afterAll(() => some.close());
  beforeEach(() => {
    scopes += 1;
    scope = `away${scopes}`;
  });

  const flushed = (words: readonly string[], terminal = some.terminal()) =>
    flush({ ...some.access(null), members: [scope, ...words], role: 'any', force: true }, terminal);

  it('flush switchover: cancels a scheduled or a waiting request', async () => {
    await some.cluster(scope, ['alpha', 'beta']);
    await some.set(`${scope}/failover`, '{"leader":"alpha","scheduled_at":"2100-01-01T00:00:00+00:00"}');
    const told = some.terminal();
    expect(await flushed(['switchover'], told)).toBe(exitCodes.ok);
    expect(await some.stored(`${scope}/failover`)).toBeNull();
    await some.set(`${scope}/failover`, '{"leader":"alpha"}');
    expect(await flushed(['switchover'], told)).toBe(exitCodes.ok);
    expect(await some.stored(`${scope}/failover`)).toBeNull();
    expect(await flushed(['switchover'], told)).toBe(exitCodes.ok);
    expect(told.said).toEqual([
      'Success: scheduled switchover deleted',
      'Success: pending switchover deleted',
      'No pending scheduled switchover',
    ]);
  });

  it('flush restart: asks the members that have one scheduled', async () => {
    const rest = await managedRest({ name: 'beta' });
    const scheduledRestart = {
      ...({ scheduledAt: '2100-01-01T00:00:00+00:00', role: 'any', postgresVersion: null } as const),
      ...{ onlyIfPending: false, timeoutSeconds: null },
    };
    await some.cluster(scope, ['alpha', 'beta'], { beta: { apiUrl: `${rest.url}/patroni`, scheduledRestart } });
    const told = some.terminal();
    await flushed(['restart'], told);
    expect(told.said[0]).toBe('No scheduled restart for member alpha');
    expect(rest.asked.map(({ kind }) => kind)).toEqual(['cancel_restart']);
  });

  it('flush: says what its last word may be', async () => {
    await some.cluster(scope, ['alpha']);
    expect(() => flushed([])).toThrow(UsageError);
    await expect(flushed(['alpha', 'switchover'])).rejects.toThrow(UsageError);
  });

  const removed = (answers: readonly string[], whileAlive = false) => {
    const readInput = () => Promise.resolve(answers.join('\n'));
    return remove({ ...some.access(scope), whileAlive }, some.terminal({ readInput }));
  };

  it('remove: a cluster without living members, and no other one', async () => {
    await some.cluster(scope, []);
    await some.cluster(`${scope}x`, []);
    for (let at = 0; at < 70; at += 1) await some.set(`${scope}/more/${at}`, '');
    expect(await removed([scope, 'Yes I am aware'])).toBe(exitCodes.ok);
    expect(await some.keysOf(scope)).toEqual([]);
    expect(await some.keysOf(`${scope}x`)).toEqual(['config']);
  });

  it('remove: says who has every commit, since nothing else knows it any more', async () => {
    await some.cluster(scope, []);
    const terms = [5, 9].map((term) => ({ term, leader: `node${term}`, timeline: 1, from: null }));
    await some.set(`${scope}/slotkeeper/terms`, JSON.stringify(terms));
    const told = some.terminal({ readInput: () => Promise.resolve(`${scope}\nYes I am aware`) });
    await remove({ ...some.access(scope), whileAlive: false }, told);
    expect(told.said.at(-1)).toContain('start the agent of node9 first');
  });

  it.each([
    ['another name', ['other', 'Yes I am aware', 'alpha'], 'the cluster name does not match'],
    ['a plain yes', ['', 'yes', 'alpha'], 'the answer is not "Yes I am aware"'],
    ['another leader', ['', 'Yes I am aware', 'beta'], "the leader's name does not match"],
    ['nothing', [], 'the cluster name does not match'],
  ])('remove: %s removes nothing', async (_what, answers, why) => {
    await some.cluster(scope, ['alpha']);
    const typed = answers.map((answer) => (answer === '' ? scope : answer));
    await expect(removed(typed, true)).rejects.toThrow(why);
    expect(await some.keysOf(scope)).toHaveLength(3);
  });

  it('remove: not while members run, unless it is told to', async () => {
    await some.cluster(scope, ['alpha', 'beta']);
    const answers = [scope, 'Yes I am aware', 'alpha'];
    await expect(removed(answers)).rejects.toThrow('still running on alpha, beta');
    expect(await some.keysOf(scope)).toHaveLength(4);
    expect(await removed(answers, true)).toBe(exitCodes.ok);
    expect(await some.keysOf(scope)).toEqual([]);
  });

  /** As a Patroni writes it that runs there. */
  const patroni = JSON.stringify({
    ...{ conn_url: 'postgres://node1.test:5432/postgres', api_url: 'http://node1.test:8008/patroni' },
    ...{ state: 'running', role: 'primary', version: '4.1.0', xlog_location: 5, timeline: 1 },
  });

  it.each([
    ['with agents', ['members/node1', 'status']],
    ['whose agents are stopped', ['status', 'history']],
  ])('remove: beside a Patroni %s only what is its own', async (_what, ours) => {
    await some.set(`${scope}/config`, '{}');
    await some.lock(`${scope}/members/node1`, patroni);
    await some.lock(`${scope}/leader`, 'node1');
    for (const key of ours) await some.set(`${scope}/slotkeeper/${key}`, '{}');
    expect(await removed([scope, 'Yes I am aware'], true)).toBe(exitCodes.ok);
    expect(await some.keysOf(scope)).toEqual(['config', 'leader', 'members/node1']);
  });

  it.each([
    ['runs', true],
    ['is stopped', false],
  ])('remove: nothing of a Patroni that %s, where slotkeeper has no keys', async (_what, runs) => {
    await some.set(`${scope}/initialize`, '7300000000000000001');
    await some.set(`${scope}/status`, '{"optime":5}');
    if (runs) await some.lock(`${scope}/members/node1`, patroni);
    await expect(removed([scope, 'Yes I am aware'], true)).rejects.toThrow(`patronictl remove ${scope}`);
    expect(await some.keysOf(scope)).toHaveLength(runs ? 3 : 2);
  });
});
