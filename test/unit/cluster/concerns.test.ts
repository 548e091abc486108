import { describe, expect, test } from 'vitest';
import { assess, type ClusterHealth, concernsBesideOutlook } from '../../../src/cluster/assessment.ts';
import { concernsIn } from '../../../src/cluster/concerns.ts';
import {
  type ClusterKeys,
  type GateReport,
  type Member,
  type MemberExtras,
  noKeys,
  type StatusExtras,
} from '../../../src/domain/cluster.ts';
import type { ConsumerReport } from '../../../src/domain/consumer.ts';
import type { SlotVerdict } from '../../../src/domain/slot.ts';
import { aConfig, declared, statusKey } from '../../support/situations.ts';
import { aKey, aLogicalReport, aMember, because, sessionOf, someKeys } from '../../support/turns.ts';

function keysWith(members: Readonly<Record<string, Partial<Member>>>, over: Partial<ClusterKeys> = {}): ClusterKeys {
  const entries = Object.entries(members).map(
    ([name, more]) => [name, aKey(aMember(name, more), { session: sessionOf(name) })] as const,
  );
  return someKeys({ members: new Map(entries), ...over });
}

function withExtras(name: string, extras: Partial<MemberExtras>): Partial<Member> {
  return { extras: { ...aMember(name).extras!, ...extras } };
}

const about = (subject: string, keys: ClusterKeys) => concernsIn(keys).filter((each) => each.subject === subject);
const lost = new Map([['audit', { from: 0x10n, why: 'dropped', atWallMs: 0 }]]);
const declaresAudit = aKey(aConfig({ slots: new Map([['audit', declared]]) }));

describe('the health', () => {
  test.for<[ClusterHealth, string, ClusterKeys, readonly string[]]>([
    ['ok', 'nothing is wrong', someKeys(), []],
    ['warning', 'no concern is critical', someKeys({ config: declaresAudit }), ['declared slot']],
    [
      'critical',
      'one of the concerns is',
      keysWith({ alpha: {} }, { config: declaresAudit }),
      ['failover', 'declared slot'],
    ],
    ['unknown', 'Consul returns no key', noKeys, ['keys']],
  ])('is %s if %s', ([expected, , keys, subjects]) => {
    const { health, concerns } = assess(keys);
    expect(health).toBe(expected);
    expect(concerns.map(({ subject }) => subject)).toEqual(subjects);
  });

  test('is not ok while a key cannot be read', () => {
    const keys = someKeys({ history: aKey<never>(null, { problem: 'history is not JSON' }) });
    expect(assess(keys)).toMatchObject({ health: 'warning', concerns: [{ found: 'history is not JSON' }] });
  });

  test('is reported without repeating the sentence on the next failover', () => {
    const assessment = assess(keysWith({ alpha: {} }, { config: declaresAudit }));
    expect(concernsBesideOutlook(assessment)).toMatchObject([{ subject: 'declared slot' }]);
  });
});

describe('the order of the concerns', () => {
  const subjectsIn = (keys: ClusterKeys): readonly string[] => concernsIn(keys).map(({ subject }) => subject);
  const history = aKey<never>(null, { problem: 'history is not JSON' });
  const verdict = { kind: 'lost', reason: because('it is invalid') } as const;
  const invalid: SlotVerdict = { slot: 'orders', type: 'logical', verdict, position: null };

  test('has a loss before a failover that is impossible, and that before any other error', () => {
    expect(subjectsIn(keysWith({ alpha: {} }, { history, status: statusKey({ lost }) }))).toEqual([
      'lost slot',
      'failover',
      'key',
    ]);
  });

  test('has signs of a dead leader, errors, the next failover, the reports of members, and then the rest', () => {
    const beta = {
      ...withExtras('beta', { problems: ['fsync', 'leader_host_failed'] }),
      replicationState: null,
      slots: new Map([['orders', invalid]]),
    };
    const keys = keysWith({ alpha: {}, beta, gamma: { state: 'stopped' } }, { history, config: declaresAudit });
    expect(subjectsIn(keys)).toEqual([
      'streams',
      'leader_host_failed',
      'key',
      'server',
      'slots at risk',
      'fsync',
      'slots',
      'declared slot',
    ]);
  });

  test('has a pause after the reports of members, because an operator has asked for it', () => {
    const beta = withExtras('beta', { candidacy: { unfit: null }, problems: ['fsync'] });
    const keys = keysWith({ alpha: {}, beta }, { config: aKey(aConfig({ pause: true })) });
    expect(subjectsIn(keys)).toEqual(['fsync', 'pause']);
  });
});

describe('a declared slot', () => {
  test('is a concern until the primary has it', () => {
    expect(concernsIn(someKeys({ config: declaresAudit }))).toMatchObject([
      { found: 'declared but not created on the primary: audit', names: ['audit'] },
    ]);
  });

  test.for<[string, ClusterKeys]>([
    ['the primary has it', someKeys({ config: aKey(aConfig()) })],
    ['it is lost, which has its own concern', someKeys({ config: declaresAudit, status: statusKey({ lost }) })],
    ['it is physical', someKeys({ config: aKey(aConfig({ slots: new Map([['backup', { type: 'physical' }]]) })) })],
    ["the primary's slots are unknown", someKeys({ config: declaresAudit, status: null })],
    [
      'the leader is a standby, which creates none',
      keysWith({ alpha: { role: 'standby_leader' }, beta: {} }, { config: declaresAudit }),
    ],
  ])('is not reported as absent if %s', ([, keys]) => {
    expect(about('declared slot', keys)).toEqual([]);
  });
});

describe('a slot that will soon be invalidated', () => {
  const atLimit: ConsumerReport = {
    isConnected: true,
    sinceWallMs: 0,
    isSinceExact: true,
    clientAddress: null,
    applicationName: null,
    invalidAt: 0x5000n,
    growth: 0,
  };
  const leaderWith = (slot: string, isConnected: boolean, problems: readonly string[] = []): Partial<Member> =>
    withExtras('alpha', { consumers: new Map([[slot, { ...atLimit, isConnected }]]), problems });

  test.for([
    ['orders', 'max_slot_wal_keep_size will soon invalidate orders (8 kB behind)'],
    ['unlisted', 'max_slot_wal_keep_size will soon invalidate unlisted'],
  ] as const)('is named with its lag, if that is known: %s', ([slot, found]) => {
    expect(about('consumer', keysWith({ alpha: leaderWith(slot, true), beta: {} }))).toMatchObject([
      { found, code: 'consumer_behind', names: [slot] },
    ]);
  });

  const transaction = 'look for an open or prepared transaction on the primary';
  const slow = 'start the consumer, or find out why it is slow';
  const keepsUp = { restartLsn: 0x800n };
  const isBehind = { restartLsn: 0x2000n };

  test.for<[string, { restartLsn: bigint }, boolean, readonly string[]]>([
    [`the consumer keeps up, so ${transaction}`, keepsUp, true, []],
    [`start the consumer, and ${transaction}`, keepsUp, false, []],
    ['consumers wait for a standby, so fix gate_waits first', isBehind, true, ['gate_waits']],
    [slow, isBehind, false, ['gate_waits']],
    [slow, isBehind, true, []],
  ])('has the hint: %s', ([cause, report, isConnected, problems]) => {
    const logical: StatusExtras['logical'] = new Map([['orders', aLogicalReport(report)]]);
    const members = { alpha: leaderWith('orders', isConnected, problems), beta: {} };
    expect(about('consumer', keysWith(members, { status: statusKey({ logical }) }))).toMatchObject([
      { fix: `${cause}; to gain time, raise \`max_slot_wal_keep_size\`` },
    ]);
  });
});

describe('the gate', () => {
  function gateConcernsOf(over: Partial<GateReport>, upstreamOfGamma: string | null = 'alpha') {
    const gate: GateReport = { enforcedBy: 'synchronized_standby_slots', slots: ['beta'], leftOut: new Map(), ...over };
    const members = { alpha: {}, beta: {}, gamma: withExtras('gamma', { upstream: upstreamOfGamma }) };
    return about('gate', keysWith(members, { status: statusKey({ gate }) }));
  }
  const leftOut = new Map([['gamma', 'not streaming']]);

  test('is no concern while consumers wait for every standby', () => {
    expect(gateConcernsOf({})).toEqual([]);
  });

  test('is a concern if nothing enforces it', () => {
    expect(gateConcernsOf({ enforcedBy: null })).toMatchObject([
      { found: 'the primary cannot make consumers wait for standbys' },
    ]);
  });

  test.for(['alpha', null])('is a concern if it leaves out a standby whose upstream is %s', (upstream) => {
    expect(gateConcernsOf({ leftOut }, upstream)).toMatchObject([
      { found: 'consumers do not wait for gamma (not streaming)', names: ['gamma'] },
    ]);
  });

  test('may leave out a cascaded standby', () => {
    expect(gateConcernsOf({ leftOut }, 'beta')).toEqual([]);
  });
});
