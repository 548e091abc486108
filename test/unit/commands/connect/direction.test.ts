import { describe, expect, test } from 'vitest';
import { type Destination, directionOf, type Silence } from '../../../../src/commands/connect/direction.ts';
import type { KvEntry } from '../../../../src/consul/port.ts';
import { decoded, entry } from '../../consul/entries.ts';

const at = (member: string, host = `10.0.0.${member === 'alpha' ? 1 : 2}`): Destination => ({
  member,
  host,
  port: 5432,
});

function member(name: string, fields: Readonly<Record<string, unknown>>): KvEntry {
  const { host } = at(name);
  const value = { conn_url: `postgres://${host}:5432/postgres`, state: 'running', ...fields };
  return entry(`members/${name}`, JSON.stringify(value), { session: `of-${name}` });
}

const leader = (name: string, term = 20): KvEntry =>
  entry('leader', name, { session: `of-${name}`, modifyIndex: term });
const status = (term: number): KvEntry =>
  entry('status', JSON.stringify({ optime: 1, slots: {}, slotkeeper: { term, timeline: 1, members_index: 1 } }));

const alphaLeads = [
  leader('alpha'),
  member('alpha', { role: 'primary' }),
  member('beta', { role: 'replica' }),
  status(20),
];

function shown(entries: readonly KvEntry[], silence: Silence | null = null) {
  const { to, stays, why } = directionOf({ keys: decoded(...entries), silence }, 'primary');
  return { to, why, stay: [at('alpha'), at('beta')].filter(stays).map(({ member: name }) => name) };
}

describe('to the primary', () => {
  test('the leader whose key says that it is the primary', () => {
    expect(shown(alphaLeads)).toEqual({ to: [at('alpha')], why: null, stay: ['alpha'] });
  });

  test('nobody who is elected and not promoted yet, and the former primary loses its connections at once', () => {
    const elected = [leader('beta', 30), member('alpha', { role: 'primary' }), member('beta', { role: 'replica' })];
    expect(shown(elected)).toEqual({
      to: [],
      why: 'beta is the leader, but has not been promoted yet',
      stay: ['beta'],
    });
  });

  test('nobody who was promoted and keeps clients out until its WAL is past what consumers have read', () => {
    const beta = member('beta', { role: 'primary', slotkeeper: { agent_version: '1' } });
    const closed = [leader('beta', 30), beta, status(20)];
    expect(shown(closed)).toMatchObject({ to: [], why: 'beta was promoted, but does not accept clients yet' });
    expect(shown([leader('beta', 30), beta, status(30)]).to).toEqual([at('beta')]);
  });

  test('a Patroni, which says nothing of its term', () => {
    const patroni = [leader('beta', 30), member('beta', { role: 'master' }), status(20)];
    expect(shown(patroni).to).toEqual([at('beta')]);
  });

  test('nobody while there is no leader; open connections stay, since an agent may only be starting again', () => {
    const none = [member('alpha', { role: 'primary' }), member('beta', { role: 'replica' })];
    expect(shown(none)).toEqual({ to: [], why: 'the cluster has no leader', stay: ['alpha', 'beta'] });
  });

  test('nobody without keys, for which the token or the scope is the likely cause', () => {
    expect(shown([]).why).toMatch(/token.*scope/);
  });

  test('nobody in a standby cluster', () => {
    const { to, why } = shown([leader('alpha'), member('alpha', { role: 'standby_leader' })]);
    expect({ to, why }).toEqual({ to: [], why: 'alpha is the leader of a standby cluster, which has no primary' });
  });

  test('the same member under another address is another server', () => {
    const moved = [
      leader('alpha'),
      member('alpha', { role: 'primary', conn_url: 'postgres://[fd00::1]:5433/postgres' }),
    ];
    const { to, stay } = shown(moved);
    expect(to).toEqual([{ member: 'alpha', host: 'fd00::1', port: 5433 }]);
    expect(stay).toEqual([]);
  });
});

describe('while Consul is silent', () => {
  const silence = (isLong: boolean, answers: Readonly<Record<string, boolean | null>>): Silence => ({
    ...{ why: 'Consul does not answer', isLong },
    answers: new Map(Object.entries(answers)),
  });

  test('the primary that says so itself keeps its connections, however long it lasts', () => {
    expect(shown(alphaLeads, silence(true, { alpha: true, beta: false }))).toMatchObject({
      to: [at('alpha')],
      stay: ['alpha'],
    });
  });

  test('another one that says so is followed', () => {
    expect(shown(alphaLeads, silence(false, { alpha: null, beta: true }))).toMatchObject({
      to: [at('beta')],
      stay: ['beta'],
    });
  });

  test('a leader that denies it loses its connections at once', () => {
    expect(shown(alphaLeads, silence(false, { alpha: false, beta: null }))).toMatchObject({ to: [], stay: [] });
  });

  test('where no member answers either, what Consul told last counts for a while, and then for nothing', () => {
    const unheard = { alpha: null, beta: null };
    expect(shown(alphaLeads, silence(false, unheard))).toMatchObject({ to: [at('alpha')], stay: ['alpha'] });
    const why = 'Consul does not answer, and no member reports that it is the primary';
    expect(shown(alphaLeads, silence(true, unheard))).toEqual({ to: [], why, stay: [] });
  });
});

describe('to a standby', () => {
  const toReplica = (entries: readonly KvEntry[]) =>
    directionOf({ keys: decoded(...entries), silence: null }, 'replica');

  test('every running one that may be read from', () => {
    expect(toReplica(alphaLeads).to).toEqual([at('beta')]);
    const { to, why } = toReplica([
      leader('alpha'),
      member('beta', { role: 'replica', tags: { noloadbalance: true } }),
    ]);
    expect({ to, why }).toEqual({ to: [], why: 'no standby is available for reads' });
  });

  test('one that leads now is none any more', () => {
    const { stays } = toReplica([leader('beta'), member('beta', { role: 'primary' })]);
    expect([stays(at('alpha')), stays(at('beta'))]).toEqual([true, false]);
  });
});
