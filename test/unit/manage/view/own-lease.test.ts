import { describe, expect, test } from 'vitest';
import type { KeyStamp } from '../../../../src/domain/cluster.ts';
import type { ExtendedLease, LeaseRecord, LeaseTerms, OwnLease } from '../../../../src/domain/lease.ts';
import { ownAfterBeat, ownAfterKeys, ownAfterPublish, ownAfterVoucher } from '../../../../src/manage/view/own-lease.ts';
import { managedKeys, term } from '../../../support/lead.ts';
import { aKey, sessionOf } from '../../../support/turns.ts';

type Written = Extract<LeaseRecord, { over: number }>;

const termsWith = (...witnesses: string[]): LeaseTerms => ({
  leader: 'alpha',
  term,
  shortMs: 12_500,
  longMs: 27_000,
  marginMs: 0,
  witnesses,
  sessions: new Map(witnesses.map((name) => [name, sessionOf(name)])),
  configIndex: 21,
});
const terms = termsWith('beta');
const newTerms = termsWith('beta', 'gamma');
const index = 500;

const basic: OwnLease = { kind: 'basic' };
const unfenced: OwnLease = { kind: 'basic', isUnfenced: true };
const extended: ExtendedLease = { kind: 'extended', term, index, terms, beatAtMs: 100, vouchedAtMs: 100 };

const basicRecord: Written = { state: 'basic', over: index };
const unfencedRecord: Written = { ...basicRecord, unfenced: { leader: 'alpha', dataTerm: term } };
const offer = (offered = newTerms, over = index): Written => ({ state: 'extended', over, terms: offered });

const sent = (own: OwnLease, record: Written, atMs = 1_000): OwnLease =>
  ownAfterPublish(own, { kind: 'publish_lease', session: sessionOf('alpha'), term, record }, atMs);
const read = (own: OwnLease, record: LeaseRecord | null, stamp: Partial<KeyStamp> = {}): OwnLease =>
  ownAfterKeys(own, managedKeys({ lease: aKey(record, { modifyIndex: index + 1, ...stamp }) }));
const vouched = (own: OwnLease, name: string, fromMs: number): OwnLease =>
  ownAfterVoucher(own, { kind: 'voucher', signature: sessionOf(name), fromMs }, managedKeys());

describe('L16.2: a write of the lease key', () => {
  const changing = sent(extended, offer());

  test('binds the leader to the former and the new terms from when it is sent', () => {
    expect(changing).toEqual({
      kind: 'changing',
      term,
      over: index,
      sinceMs: 1_000,
      former: extended,
      offers: [{ terms: newTerms, vouchedAtMs: 1_000 }],
      mayBeBasic: false,
    });
  });

  test('renews nothing when it is repeated', () => {
    expect(sent(changing, offer(), 2_000)).toEqual(changing);
  });

  test('leaves the terms of earlier unanswered writes binding', () => {
    const offers = [
      { terms: newTerms, vouchedAtMs: 1_000 },
      { terms, vouchedAtMs: 2_000 },
    ];
    expect(sent(changing, offer(terms), 2_000)).toMatchObject({ offers });
    expect(sent(changing, basicRecord, 2_000)).toMatchObject({ offers: offers.slice(0, 1) });
  });

  test('counts from its own time if it replaces another version', () => {
    expect(sent(changing, offer(newTerms, index + 1), 2_000)).toMatchObject({ over: index + 1, sinceMs: 2_000 });
  });

  test.each<[string, OwnLease, Written]>([
    ['the lease was basic', basic, offer()],
    ['it asks for the basic lease', extended, basicRecord],
    ['an unanswered write asked for the basic lease', sent(extended, basicRecord), offer()],
    ['the record of a pause was replaced by somebody else', sent(unfenced, offer()), offer(newTerms, index + 1)],
  ])('leaves only the basic lease if %s', (_what, own, record) => {
    expect(sent(own, record)).toMatchObject({ mayBeBasic: true });
  });

  test.each<[string, OwnLease, Written]>([
    ['a pause begins', extended, unfencedRecord],
    ['a pause ends', unfenced, offer()],
    ['it is repeated at the end of a pause', sent(unfenced, offer()), offer()],
    ['the former terms were replaced by somebody else', changing, offer(newTerms, index + 1)],
  ])('keeps the long lease if %s', (_what, own, record) => {
    expect(sent(own, record)).toMatchObject({ mayBeBasic: false });
  });
});

describe('L16.2: a read of the lease key', () => {
  const changing = sent(extended, offer());

  test('settles the change if it shows a write of the leader', () => {
    const times = { beatAtMs: 1_000, vouchedAtMs: 1_000 };
    expect(read(changing, offer())).toEqual({ kind: 'extended', term, index: index + 1, terms: newTerms, ...times });
    expect(read(sent(extended, basicRecord), basicRecord)).toEqual(basic);
    expect(read(sent(extended, unfencedRecord), unfencedRecord)).toEqual(unfenced);
  });

  test('keeps the heartbeats and vouchers that arrived during the change', () => {
    const renewed = ownAfterBeat(vouched(changing, 'gamma', 3_000), index, 2_000);
    expect(read(renewed, offer())).toMatchObject({ beatAtMs: 2_000, vouchedAtMs: 3_000 });
  });

  test.each<[string, () => OwnLease]>([
    ['missing', () => ownAfterKeys(changing, managedKeys())],
    ['unreadable', () => read(changing, null)],
    ['released', () => read(changing, { state: 'released' })],
    ['a write over another version', () => read(changing, offer(terms, index - 1))],
    ['from another term', () => read(changing, offer({ ...newTerms, term: term + 1 }))],
    ['written back after a restore', () => read(changing, unfencedRecord, { origin: 90 })],
  ])('leaves the change open if the key is %s', (_what, own) => expect(own()).toEqual(changing));

  test('changes no settled lease', () => {
    expect(read(extended, basicRecord)).toEqual(extended);
    expect(read(basic, unfencedRecord)).toEqual(basic);
    expect(read(unfenced, unfencedRecord)).toEqual(unfenced);
  });

  test.each<[string, LeaseRecord | null]>([
    ['replaced', basicRecord],
    ['unreadable', null],
  ])('ends the promise of a pause if its record is %s', (_what, record) => {
    expect(read(unfenced, record)).toEqual(basic);
  });
});

describe('a heartbeat', () => {
  test('renews only the terms under which it was written, and never backwards', () => {
    expect(ownAfterBeat(extended, index, 200)).toEqual({ ...extended, beatAtMs: 200 });
    expect(ownAfterBeat(extended, index, 50)).toEqual(extended);
    expect(ownAfterBeat(extended, index - 1, 200)).toEqual(extended);
    expect(ownAfterBeat(basic, index, 200)).toEqual(basic);
  });

  test('does not settle a change', () => {
    const changing = sent(extended, offer());
    expect(ownAfterBeat(changing, index, 200)).toEqual({ ...changing, former: { ...extended, beatAtMs: 200 } });
  });
});

describe('L16.3: a voucher', () => {
  test('renews only terms that list its sender, and never backwards', () => {
    expect(vouched(extended, 'beta', 200)).toEqual({ ...extended, vouchedAtMs: 200 });
    expect(vouched(extended, 'beta', 50)).toEqual(extended);
    expect(vouched(extended, 'gamma', 200)).toEqual(extended);
    expect(vouched(basic, 'beta', 200)).toEqual(basic);
  });

  test('renews the first terms before they are read back', () => {
    const offers = [{ terms: newTerms, vouchedAtMs: 2_000 }];
    expect(vouched(sent(basic, offer()), 'beta', 2_000)).toMatchObject({ former: null, offers });
  });
});
