import { describe, expect, test } from 'vitest';
import type { Problem } from '../../../src/domain/problem.ts';
import { problemEvents, type ToldProblems } from '../../../src/report/changes/problem-events.ts';
import { wordsOf } from '../../../src/report/words/wording.ts';
import type { View } from '../../../src/turn/view.ts';
import { aTurn, aView, nowMs, someKeys } from '../../support/turns.ts';

const problem = (what: string, code: Problem['code'] = 'wal_level'): Problem => ({
  code,
  severity: 'error',
  what,
  fix: null,
});

/** What is said of problems that are there at these seconds: second, event, level. */
function saidOf(
  seconds: readonly (readonly [atSecond: number, ...problems: Problem[]])[],
  member = 'beta',
): readonly string[] {
  let told: ToldProblems = new Map();
  return seconds.flatMap(([atSecond, ...problems]) => {
    const turn = aTurn(member, { view: { nowMs: nowMs + atSecond * 1_000 }, plan: { problems } });
    const { events, told: next } = problemEvents(told, turn);
    told = next;
    return events.map((event) => `${atSecond} ${event.kind} ${wordsOf(event, member).level}`);
  });
}

describe('a problem', () => {
  test('that is over at once was the middle of something, and nobody is told', () => {
    expect(saidOf([[0, problem('a')], [1, problem('a')], [2]])).toEqual([
      '0 problem_appeared debug',
      '2 problem_cleared debug',
    ]);
  });

  test('that lasts is told once, however its numbers move, and is over when it stays away', () => {
    const at = (second: number) => [second, problem(`${second} slots lack room`)] as const;
    expect(saidOf([at(0), at(4), at(5), at(6), at(60), [61], at(62), at(70), [80], [84], [86]])).toEqual([
      '0 problem_appeared debug',
      '5 problem_appeared error',
      '86 problem_cleared info',
    ]);
  });

  test('that a standby ends by connecting again is given the time for that', () => {
    const alone = problem('no standby is synchronous', 'no_synchronous_standby');
    expect(
      saidOf([
        [0, alone],
        [20, alone],
        [30, alone],
      ]),
    ).toEqual(['0 problem_appeared debug', '30 problem_appeared error']);
  });

  test('of the session is none of its own before Consul has answered anything else', () => {
    const stale = problem('the Consul session is not renewed', 'session_renewal');
    const saidWith = (heardAtMs: number): readonly string[] => {
      let told: ToldProblems = new Map();
      return [0, 6, 11].flatMap((second) => {
        const consul = { contact: { kind: 'good', atMs: nowMs + heardAtMs }, keys: someKeys() } as const;
        const turn = aTurn('beta', { view: { nowMs: nowMs + second * 1_000, consul }, plan: { problems: [stale] } });
        const { events, told: next } = problemEvents(told, turn);
        told = next;
        return events.map((event) => `${second} ${wordsOf(event, 'beta').level}`);
      });
    };
    expect(saidWith(-1_000)).toEqual(['0 debug']);
    expect(saidWith(3_000)).toEqual(['0 debug', '11 error']);
  });

  test('of the session is not resolved when Consul stops answering altogether', () => {
    const failing = [problem('could not renew the Consul session', 'session_renewal')];
    const saidIn = (turns: readonly (readonly [second: number, consul: 'good' | 'broken', Problem[]])[]): string[] => {
      let told: ToldProblems = new Map();
      return turns.flatMap(([second, kind, problems]) => {
        const atMs = nowMs + second * 1_000;
        const contact = kind === 'good' ? { kind, atMs } : { kind, sinceMs: atMs, why: 'no answer' };
        const view = { nowMs: atMs, consul: { contact, keys: someKeys() } };
        const { events, told: next } = problemEvents(told, aTurn('alpha', { view, plan: { problems } }));
        told = next;
        const lines = events.map((event) => wordsOf(event, 'alpha')).filter(({ level }) => level !== 'debug');
        return lines.map(({ text }) => `${second} ${text}`);
      });
    };
    expect(
      saidIn([
        [0, 'good', failing],
        [10, 'good', failing],
        [13, 'broken', failing],
        [18, 'broken', failing],
        [30, 'good', []],
        [35, 'good', []],
      ]),
    ).toEqual([
      expect.stringMatching(/^10 .*could not renew/),
      '35 Resolved on alpha after 30 s: could not renew the Consul session',
    ]);
    // The outage has its own messages, and the first renewal after it may be later than the first read.
    expect(
      saidIn([
        [0, 'good', failing],
        [5, 'broken', failing],
        [30, 'good', failing],
        [31, 'good', []],
      ]),
    ).toEqual([]);
  });

  test('that was left to the leader is logged once by a member that becomes the leader', () => {
    const plan = { problems: [problem('ttl is not a number', 'config_invalid')] };
    let told: ToldProblems = new Map();
    // In these turns alpha holds the leader key.
    const levels = ['beta', 'beta', 'alpha', 'alpha'].map((member, at) => {
      const next = problemEvents(told, aTurn(member, { view: { nowMs: nowMs + at * 10_000 }, plan }));
      told = next.told;
      return next.events.map((event) => wordsOf(event, member).level);
    });
    expect(levels).toEqual([['debug'], ['debug'], ['error'], []]);
  });

  test('of what Consul allows is told by the leader alone', () => {
    const clamped = problem('the session has 20 s', 'session_ttl');
    expect(
      saidOf(
        [
          [0, clamped],
          [6, clamped],
        ],
        'alpha',
      ).at(-1),
    ).toBe('6 problem_appeared error');
    expect(
      saidOf(
        [
          [0, clamped],
          [6, clamped],
        ],
        'beta',
      ).at(-1),
    ).toBe('6 problem_appeared debug');
  });

  test('of one code is told for each thing that it is about', () => {
    expect(saidOf([[0, problem('slot a_1 has another plugin'), problem('slot a_2 has another plugin')]])).toHaveLength(
      2,
    );
  });

  test('is not over because the server does not answer', () => {
    const one = problem('a');
    const away: View['local'] = { ...aView('beta').local, contact: { kind: 'broken', sinceMs: nowMs, why: 'no' } };
    let told: ToldProblems = new Map();
    const kinds = [0, 5, 10, 20, 30].flatMap((second) => {
      const view = { nowMs: nowMs + second * 1_000, ...(second < 10 ? {} : { local: away }) };
      const { events, told: next } = problemEvents(
        told,
        aTurn('beta', { view, plan: { problems: second < 10 ? [one] : [] } }),
      );
      told = next;
      return events.map(({ kind }) => kind);
    });
    expect(kinds).toEqual(['problem_appeared', 'problem_appeared']);
  });

  test('that everybody reads in Consul is told by the leader alone', () => {
    const wrong = problem('it is no JSON', 'config_invalid');
    const seconds = [0, 5, 10].map((second) => [second, wrong] as const);
    expect(saidOf(seconds, 'alpha')).toContain('5 problem_appeared error');
    expect(saidOf(seconds, 'beta')).toEqual(['0 problem_appeared debug', '5 problem_appeared debug']);
  });
});
