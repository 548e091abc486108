import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { assess } from '../../../../src/cluster/assessment.ts';
import { decodeStatus, encodeStatus } from '../../../../src/consul/codec/status.ts';
import type { ConsumerLogin } from '../../../../src/domain/consumer-login.ts';
import { withFixAsText } from '../../../../src/domain/hints/hint.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { unfitBecause } from '../../../../src/manage/plan/fitness.ts';
import { loginsToPublish } from '../../../../src/slots/plan/consumer-logins.ts';
import type { View } from '../../../../src/turn/view.ts';
import { after, aStatusWith, withLook } from '../../../support/situations.ts';
import { aKey, aLogicalReport, aStandbyLook, aView, someKeys } from '../../../support/turns.ts';

const codesOf = (view: View): readonly string[] => plan(view).problems.map(({ code }) => code);
const login: ConsumerLogin = {
  slot: 'orders',
  role: 'cdc',
  database: 'shop',
  address: '10.0.0.7',
  isTls: true,
  method: 'scram-sha-256',
};

function assessed(view: View) {
  const members = new Map(someKeys().members).set('beta', aKey(plan(view).member, { session: 'session-beta' }));
  return assess(someKeys({ members }));
}

describe('a standby that cannot be promoted', () => {
  const view = withLook('beta', {
    promotionObstacles: [{ kind: 'limit', setting: 'max_connections', value: 40, needed: 60 }],
  });

  test('has a problem, and is not offered for a promotion', () => {
    expect(plan(view).problems.map(withFixAsText)).toMatchObject([
      { code: 'not_promotable', fix: expect.stringContaining('SET max_connections = 60') as string },
    ]);
    expect(assessed(view)).toMatchObject({ health: 'critical', outlook: { successor: null } });
  });

  test('keeps its verdicts and its place in an election', () => {
    expect(view.verdicts).toMatchObject([{ verdict: { kind: 'ready' } }]);
    expect(unfitBecause(view)).toEqual(unfitBecause(aView('beta')));
  });
});

test('replay that stands still for a minute is a problem, unless it is held on purpose', () => {
  const afterLooks = (count: number, over: (at: number) => Partial<ServerLook>): readonly string[] => {
    const look = (at: number) => aStandbyLook({ receivedLsn: 0x100000n, ...over(at) });
    const looks = Array.from(
      { length: count },
      (_, at) => ({ kind: 'look', startedAtMs: Infinity, look: look(at) }) as const,
    );
    return codesOf(after(aView('beta'), looks, 10_000));
  };
  expect(afterLooks(6, () => ({}))).toEqual([]);
  expect(afterLooks(7, () => ({}))).toEqual(['replay_stalled']);
  expect(afterLooks(7, (at) => ({ replayedLsn: 0x5000n + BigInt(at) }))).toEqual([]);
  expect(afterLooks(7, () => ({ replayPaused: true }))).toEqual([]);
  expect(afterLooks(7, () => ({ settings: { ...aStandbyLook().settings, delaysReplay: true } }))).toEqual([]);
});

test.each([
  ['not_possible', []],
  ['failed', []],
  ['keeps_failing', ['check_fails']],
] as const)('a check without a recent result (%s) gives the problems %j', (cause, codes) => {
  const view = withLook('beta', { unmadeChecks: [{ subject: 'promotion', cause, why: 'EIO' }] });
  expect(codesOf(view)).toEqual(codes);
});

describe("a consumer's login", () => {
  test('that a standby would refuse is a warning, and changes no verdict', () => {
    const view = withLook('beta', { loginRefusals: [{ login, by: 'pg_hba' }] });
    expect(codesOf(view)).toEqual(['consumer_not_admitted']);
    expect(assessed(view)).toMatchObject({ health: 'warning', outlook: { successor: 'beta' } });
    expect(view.verdicts).toMatchObject([{ verdict: { kind: 'ready' } }]);
  });

  test('stays published until its slot is gone or its consumer connects in another way', () => {
    const slots = new Map(['orders', 'users'].map((name) => [name, aLogicalReport()]));
    const moved = { ...login, address: '10.0.0.8' };
    expect(loginsToPublish([login], undefined, slots)).toEqual([login]);
    expect(loginsToPublish([login], [moved], slots)).toEqual([moved]);
    const shared = loginsToPublish([login], [{ ...login, slot: 'users' }], slots);
    expect(loginsToPublish(shared, undefined, new Map([...slots].slice(1)))).toEqual([{ ...login, slot: 'users' }]);
    expect(loginsToPublish([login], undefined, new Map())).toEqual([]);
  });

  test('is read from status as it was written', () => {
    const status = aStatusWith({ consumerLogins: [login, { ...login, address: null, isTls: false, method: null }] });
    expect(decodeStatus(encodeStatus(status), expect.unreachable)?.extras?.consumerLogins).toEqual(
      status.extras?.consumerLogins,
    );
  });
});
