import { describe, expect, test } from 'vitest';
import { sayOutlook } from '../../../src/agent/plan/outlook-words.ts';
import { wantedCheck } from '../../../src/agent/plan/service-check.ts';
import { assess } from '../../../src/cluster/assessment.ts';
import { outlookOf } from '../../../src/cluster/outlook.ts';
import { patroniDropsCopies } from '../../../src/cluster/patroni-election.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import type { ClusterKeys, Member } from '../../../src/domain/cluster.ts';
import { textOf } from '../../../src/domain/hints/hint.ts';
import { withKeys } from '../../support/situations.ts';
import { aKey, aMember, patronis, sessionOf, someKeys } from '../../support/turns.ts';

const megabyte = 1n << 20n;

/** A primary and a standby beside Patroni. The primary has written `ahead` bytes more than the standby has. */
function beside(settings: object, ahead: bigint, standby: Partial<Member> = {}): ClusterKeys {
  const members = new Map([
    ['alpha', aKey(aMember('alpha'), { session: sessionOf('alpha') })],
    ['beta', aKey(aMember('beta', standby), { session: sessionOf('beta') })],
  ]);
  const configText = JSON.stringify(settings);
  const keys = someKeys({ members, configText, config: aKey(decodeDynamicConfig(configText, 'beside').config) });
  const optime = aMember('beta').xlogLocation! + ahead;
  return {
    ...keys,
    status: { ...keys.status!, value: { ...keys.status!.value!, optime } },
    patroniCandidates: patronis('beta'),
  };
}

describe('the outlook beside Patroni', () => {
  const cutOff = { replicationState: null };

  test('has no successor beyond maximum_lag_on_failover', () => {
    expect(outlookOf(beside({}, 2n * megabyte, cutOff)).standbys).toMatchObject([{ unfit: { code: 'lags' } }]);
    expect(assess(beside({}, 20n * megabyte)).health).toBe('critical');
    expect(outlookOf(beside({ maximum_lag_on_failover: 3_000_000 }, 2n * megabyte, cutOff)).successor).toBe('beta');
  });

  test('has no successor whose Patroni is not running', () => {
    const { health, outlook } = assess({ ...beside({}, 0n), patroniCandidates: patronis('alpha') });
    expect(health).toBe('critical');
    expect(sayOutlook(outlook)).toContain('beta cannot lead: its Patroni is not running');
  });

  test('has no lagging successor while the limit is unknown', () => {
    const unknown = (ahead: bigint): ClusterKeys => ({
      ...beside({}, ahead, cutOff),
      configText: '{',
      config: aKey<never>(null, { problem: 'not JSON' }),
    });
    expect(outlookOf(unknown(2n * megabyte)).standbys).toMatchObject([{ unfit: { code: 'no_config' } }]);
    expect(outlookOf(unknown(0n)).successor).toBe('beta');
  });

  test('does not count WAL in transit', () => {
    expect(outlookOf(beside({}, 2n * megabyte)).successor).toBe('beta');
  });

  test('has no successor that streams, but stays behind', () => {
    const keys = beside({}, 2n * megabyte);
    const alpha = aMember('alpha');
    const extras = { ...alpha.extras!, laggingStandbys: new Map([['beta', 2n * megabyte]]) };
    const members = new Map(keys.members).set('alpha', aKey({ ...alpha, extras }, { session: sessionOf('alpha') }));
    expect(outlookOf({ ...keys, members }).standbys).toMatchObject([{ unfit: { code: 'lags' } }]);
  });

  test('has only the synchronous standbys as successors, under the names that Patroni gives them', () => {
    const listing = (...standbys: string[]): ClusterKeys => ({
      ...beside({ synchronous_mode: true }, 0n),
      sync: aKey({ leader: 'alpha', standbys }),
    });
    expect(outlookOf(listing()).standbys).toMatchObject([{ unfit: { code: 'not_synchronous' } }]);
    expect(outlookOf(listing('beta')).successor).toBe('beta');
    const patroniCandidates = new Map([['second', aMember('beta')]]);
    expect(outlookOf({ ...listing('second'), patroniCandidates }).successor).toBe('beta');
  });

  test('does not rule out an unlisted standby with quorum commit', () => {
    const keys = {
      ...beside({ synchronous_mode: 'quorum' }, 0n),
      sync: aKey({ leader: 'alpha', standbys: ['gamma'] }),
    };
    expect(outlookOf(keys).successor).toBe('beta');
  });

  test.for([
    ['its agent runs', {}, ['beta', 'gamma'], null],
    ['it has no agent', null, ['beta', 'gamma'], null],
    ['its server is stopped', { state: 'stopped' }, ['beta', 'gamma'], 'quorum_commit'],
    ['its Patroni is not running', {}, ['beta'], 'quorum_commit'],
  ] as const)("counts the vote of another standby's Patroni: %s", ([, gamma, running, code]) => {
    const keys = beside({ synchronous_mode: 'quorum' }, 0n);
    const members = new Map(keys.members);
    if (gamma !== null) members.set('gamma', aKey(aMember('gamma', gamma), { session: sessionOf('gamma') }));
    const patroniCandidates = patronis('alpha', ...running);
    const sync = aKey({ leader: 'alpha', standbys: ['beta', 'gamma'], quorum: 1 });
    expect(outlookOf({ ...keys, members, patroniCandidates, sync }).standbys[0]?.unfit?.code ?? null).toBe(code);
  });

  test('advises a restart together with ignore_slots, unless that is set', () => {
    const lacking = { slots: new Map(), extras: { ...aMember('beta').extras!, problems: ['restart_never'] } };
    const said = (settings: object) => sayOutlook(outlookOf(beside(settings, 0n, lacking)));
    expect(said({})).toContain("restart=allow --set 'ignore_slots+={type: logical}'`");
    expect(said({ ignore_slots: [{ type: 'logical' }] })).toContain('restart=allow`');
  });

  test("gives the same advice in the concern about the member's slots", () => {
    const verdict = { kind: 'not_ready', reason: { code: 'not_created' } } as const;
    const slots = new Map([['orders', { slot: 'orders', type: 'logical', position: null, verdict } as const]]);
    const keys = beside({}, 0n, { slots, extras: { ...aMember('beta').extras!, problems: ['restart_never'] } });
    const concern = assess(keys).concerns.find(({ subject }) => subject === 'slots');
    expect(textOf(concern?.fix ?? null)).toContain("restart=allow --set 'ignore_slots+={type: logical}'`");
  });

  test.for([
    [{}, true],
    [{ ignore_slots: [{ type: 'logical' }] }, false],
  ] as const)('is the same for a command, which reads %j as it is written', ([settings, drops]) => {
    const config = aKey(decodeDynamicConfig(JSON.stringify(settings)).config);
    expect(patroniDropsCopies({ ...beside(settings, 0n), config })).toBe(drops);
    expect(patroniDropsCopies(someKeys({ config }))).toBe(false);
  });

  test("names Patroni's pause, and gives patronictl the name that it knows", () => {
    const keys = beside({ pause: true }, 0n, cutOff);
    const members = new Map([...keys.members].filter(([name]) => name !== 'alpha'));
    const patroniCandidates = new Map([['second', aMember('beta')]]);
    expect(sayOutlook(outlookOf({ ...keys, leader: null, members, patroniCandidates }))).toMatch(
      /Patroni may refuse beta \(.*paused.*--candidate second`/,
    );
  });

  test('says why Patroni may not promote after the primary has died', () => {
    const keys = beside({}, 2n * megabyte, cutOff);
    const members = new Map([...keys.members].filter(([name]) => name !== 'alpha'));
    const leaderless = { ...keys, leader: null, members };
    expect(wantedCheck(withKeys('beta', leaderless), []).output).toContain('Patroni may refuse beta');
    expect(sayOutlook(outlookOf(leaderless))).toContain(
      'Patroni may refuse beta (it is 2 MB behind, and maximum_lag_on_failover allows 1 MB); if it does, start the primary again, ' +
        'or to accept any loss, run `patronictl failover --candidate beta`',
    );
  });
});

test('a stream that the agent may not see is not reported as missing', () => {
  const { extras } = aMember('beta');
  const hidden = { replicationState: null, extras: { ...extras!, problems: ['privilege_monitor'] } };
  const subjects = assess(beside({}, 2n * megabyte, hidden)).concerns.map(({ subject }) => subject);
  expect(subjects).toEqual(['privilege_monitor']);
});
