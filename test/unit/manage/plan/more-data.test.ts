import { describe, expect, test } from 'vitest';
import type { Key, Member, MemberExtras } from '../../../../src/domain/cluster.ts';
import { noTags } from '../../../../src/domain/config.ts';
import { hasStreamed, mayHaveMoreData } from '../../../../src/manage/plan/more-data.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aBid, bidding, leadConfig, managed, memberKeyOf, term, vacantKeys, withLead } from '../../../support/lead.ts';
import { aKey, aMember } from '../../../support/turns.ts';

const beta = managed('beta', { keys: vacantKeys(), lead: { vacant: {} } });
const restarted = withLead(beta, { streamedRun: null });
const ahead = { position: 0x5001n };
const eligible = { candidacy: { unfit: null } };

function gamma(extras: Partial<MemberExtras>, over: Partial<Member> = {}): Key<Member> {
  return memberKeyOf('gamma', { extras: { ...aMember('gamma').extras!, ...extras }, ...over });
}

function isAwaited(key: Key<Member>, view: View = beta, name = 'gamma'): boolean {
  const keys = { ...view.consul.keys!, members: new Map([[name, key]]) };
  return mayHaveMoreData({ ...view, consul: { ...view.consul, keys } }, aBid()).includes(name);
}

test('a stream counts only for the present run of the server', () => {
  expect(hasStreamed(beta)).toBe(true);
  expect(hasStreamed(restarted)).toBe(false);
  expect(hasStreamed({ ...restarted, local: { ...restarted.local, look: null } })).toBe(false);
  expect(hasStreamed(withLead(beta, { streamedRun: 1 }))).toBe(false);
});

describe('L3.14: a member with more WAL', () => {
  const further = { xlogLocation: 0x5001n };

  test.each<[string, Key<Member>]>([
    ['its final bid is ahead', bidding('gamma', ahead)],
    ['its provisional bid is ahead', bidding('gamma', { ...ahead, isProvisional: true })],
    ['it has no bid, and its key is ahead', gamma(eligible, further)],
    ['it has no bid, and its key has a later timeline', gamma(eligible, { timeline: 2 })],
    ['its server is starting', gamma({}, { ...further, state: 'starting' })],
    ['its server is restarting', gamma({}, { ...further, state: 'restarting' })],
    [
      'its bid says that its server is down, but it starts',
      bidding('gamma', { unfit: 'down' }, { ...further, state: 'starting' }),
    ],
    ['it has not read of the resume yet', bidding('gamma', { ...ahead, unfit: 'paused', unfitCode: 'paused' })],
  ])('is awaited if %s', (_title, key) => expect(isAwaited(key)).toBe(true));

  test.each<[string, Key<Member>]>([
    ['its final bid is equal', bidding('gamma', {}, further)],
    ['its provisional bid is equal', bidding('gamma', { isProvisional: true }, further)],
    ['its key is equal', gamma(eligible, { xlogLocation: 0x5000n })],
    ['its bid is from an earlier election', bidding('gamma', { ...ahead, after: term - 1 })],
    ['its bid names an obstacle', bidding('gamma', { ...ahead, unfit: 'no' }, further)],
    ['its candidacy names an obstacle', gamma({ candidacy: { unfit: 'no' } }, further)],
    ['it is not a standby', gamma(eligible, { ...further, role: 'uninitialized' })],
    ['it is tagged nofailover', bidding('gamma', ahead, { tags: { ...noTags, nofailover: true } })],
    ['it only observes', gamma({ observes: true }, { ...further, state: 'starting' })],
    ['Patroni manages it', memberKeyOf('gamma', { ...further, extras: null })],
    ['its session has ended', { ...bidding('gamma', ahead), session: null }],
    ['its key is unreadable', { ...bidding('gamma', ahead), value: null }],
  ])('is not awaited if %s', (_title, key) => expect(isAwaited(key)).toBe(false));

  test('is never this member itself', () => expect(isAwaited(bidding('beta', ahead), beta, 'beta')).toBe(false));

  test('is not awaited while a pause excludes it', () => {
    const paused = { ...beta, config: leadConfig({}, { pause: true }) };
    expect(isAwaited(bidding('gamma', { ...ahead, unfit: 'paused', unfitCode: 'paused' }), paused)).toBe(false);
  });

  test('may be any member without a final bid, if the server here has not streamed', () => {
    expect(isAwaited(gamma(eligible), restarted)).toBe(true);
    expect(isAwaited(bidding('gamma', { isProvisional: true }), restarted)).toBe(true);
    expect(isAwaited(bidding('gamma'), restarted)).toBe(false);
  });

  test('is awaited in synchronous mode only with a final bid', () => {
    const keys = vacantKeys({ sync: aKey({ leader: 'alpha', standbys: ['beta', 'gamma'] }) });
    const view = { ...beta, config: leadConfig({ synchronousMode: true }), consul: { ...beta.consul, keys } };
    expect(isAwaited(bidding('gamma', ahead), view)).toBe(true);
    expect(isAwaited(bidding('gamma', { ...ahead, isProvisional: true }), view)).toBe(false);
  });
});
