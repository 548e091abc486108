import { describe, expect, test } from 'vitest';
import type { EventKind, EventOf, LeadershipChange } from '../../../src/report/event/event.ts';
import { fieldsOf, wordsOf } from '../../../src/report/words/wording.ts';
import { examples, failover, unready } from '../../support/event-examples.ts';

test.each(Object.entries(examples))('%s is one sentence, with its names and numbers', (kind, [data, level, text]) => {
  expect(wordsOf({ kind, ...data } as EventOf<EventKind>, 'node2')).toEqual({ level, text });
});

test('a slot that a promotion did not find is an error of its own, and no warning before', () => {
  const absent = { ...unready, position: null };
  const { level } = wordsOf({ kind: 'promoted', timeline: 2, slots: 3, unready: [absent] }, 'node2');
  expect(level).toBe('info');
});

describe('who leads', () => {
  const said = (over: Partial<LeadershipChange>, member = 'node2') =>
    wordsOf({ kind: 'leadership_changed', ...failover, ...over }, member);

  test('while nobody does, one member says what is waited for', () => {
    const vacant = { from: 'following', to: 'vacant', leader: null } as const;
    expect(said(vacant)).toEqual({
      level: 'info',
      text: 'There is no leader: node1 is gone, last seen 18 s ago; Consul frees the leader key within 10 s, then node2 or node3 takes over',
    });
    expect(said({ ...vacant, isEcho: true }).level).toBe('debug');
  });

  test('a switchover that was asked for warns nobody, on any member', () => {
    const asked = { askedMs: 600, isFormerHere: true } as const;
    const steps: readonly (readonly [string, Partial<LeadershipChange>])[] = [
      ['node1', { from: 'leading', to: 'handing_over', former: 'node1', candidates: ['node2'] }],
      ['node1', { from: 'handing_over', to: 'deposed', former: 'node1', deposedBy: 'released' }],
      ['node1', { from: 'deposed', to: 'vacant', former: 'node1' }],
      ['node1', { from: 'vacant', to: 'following', former: 'node1' }],
      ['node2', { from: 'following', to: 'vacant' }],
      ['node2', { from: 'vacant', to: 'leading' }],
      ['node3', { from: 'vacant', to: 'following' }],
    ];
    const words = steps.map(([member, step]) => said({ ...asked, ...step }, member));
    expect(words.filter(({ level }) => level !== 'debug')).toEqual([
      {
        level: 'info',
        text: 'node1 is handing over, as requested: PostgreSQL stops here, and node2 takes over once it has all WAL',
      },
      { level: 'info', text: 'node2 is the leader: node1 has handed over, as requested 0.6 s ago' },
      {
        level: 'info',
        text: 'node2 is the leader: node1 has handed over, and node2 takes its place, as requested 0.6 s ago',
      },
      { level: 'info', text: 'node2 is the leader: node1 has handed over, as requested 0.6 s ago' },
    ]);
    const manual = { ...asked, isFormerHere: false, from: 'vacant', to: 'leading' } as const;
    expect(said(manual)).toEqual({
      level: 'info',
      text: 'node2 is the leader: node1 is gone, last seen 18 s ago, and node2 takes its place, as requested 0.6 s ago',
    });
  });
});

test('the log names a failed action by its kind and slot', () => {
  expect(fieldsOf({ kind: 'action_failed', ...examples.action_failed[0] })).toMatchObject({
    action: 'drop_slot:orders',
  });
});

test('what others have written stays on one line', () => {
  const { text } = wordsOf({ kind: 'held', subject: 'restart', code: null, why: 'first\n  second' }, 'node2');
  expect(text).toBe('The requested restart is waiting: first second');
});
