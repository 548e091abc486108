import { expect, test } from 'vitest';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { templateName } from '../../../../src/domain/template.ts';
import type { Connection } from '../../../../src/postgres/connection/client.ts';
import type { Pool } from '../../../../src/postgres/connection/pool.ts';
import type { Statement } from '../../../../src/postgres/connection/statement.ts';
import { ServerError } from '../../../../src/postgres/port.ts';
import type { LookRow } from '../../../../src/postgres/sql/look.ts';
import { createProber } from '../../../../src/slots/postgres/actions/probe.ts';
import { type CatalogAccess, watchCatalogs } from '../../../../src/slots/postgres/look/catalog-watch.ts';
import { databasesIn } from '../../../../src/slots/postgres/look/promotion-watch.ts';
import { systemClock } from '../../../support/system-clock.ts';

const never = new AbortController().signal;
const errorWith = (state: string | null) => new ServerError('refused', 'refused', state);

test.each([
  ['58P01', 'an obstacle'],
  ['55000', 'an obstacle'],
  ['XX001', 'an obstacle'],
  ['ZZ999', 'no evidence'],
  ['0A000', 'no evidence'],
  ['53200', 'no evidence'],
  ['53400', 'no evidence'],
  ['53300', 'no evidence'],
  ['40001', 'no evidence'],
  ['55P03', 'no evidence'],
  [null, 'no evidence'],
])('an error %s in the catalogs is %s', async (state, meaning) => {
  const fail = () => Promise.reject(errorWith(state));
  expect(await watchCatalogs({ ask: fail, run: fail, connect: fail }, systemClock, never)(['shop'], 0)).toEqual(
    meaning === 'an obstacle'
      ? { found: [{ kind: 'catalogs', database: 'shop', message: 'refused' }] }
      : { found: [], unchecked: 'the catalogs of database shop: refused' },
  );
});

/** Each database has one file, of its own name. */
function catalogsWith(errors: Map<string, string>, clock = systemClock, stamps = new Map<string, string>()) {
  const run = (database: string, { values }: Statement<unknown>) =>
    errors.has(database)
      ? Promise.reject(errorWith(errors.get(database)!))
      : Promise.resolve(values.length === 0 ? [database] : { stamp: stamps.get(database) ?? 'first', missing: [] });
  const ask = (statement: Statement<unknown>) => run(String(statement.values[0]), statement);
  const logins: string[] = [];
  const connect = (database: string) => {
    logins.push(database);
    return Promise.resolve({ close: () => Promise.resolve() } as Connection);
  };
  const watch = watchCatalogs({ ask, run, connect } as CatalogAccess, clock, never);
  return Object.assign((databases = ['billing', 'shop'], configReadAt = 0) => watch(databases, configReadAt), {
    logins,
  });
}

test('the login to a database is repeated only after a change of its files or a reload', async () => {
  const stamps = new Map<string, string>();
  const check = catalogsWith(new Map(), systemClock, stamps);
  for (let round = 0; round < 5; round++) await check();
  expect(check.logins.splice(0)).toEqual(['billing', 'shop']);
  stamps.set('shop', 'second');
  for (let round = 0; round < 4; round++) await check();
  expect(check.logins.splice(0)).toEqual(['shop']);
  for (let round = 0; round < 4; round++) await check(undefined, 1);
  expect(check.logins).toEqual(['billing', 'shop']);
});

test.each([
  ['is an obstacle', ['1', '1'], 1],
  ['is none if the catalog has another file by then', ['1', '2'], 0],
])('a missing file %s', async (_, listings, obstacles) => {
  const run = (_database: string, { values }: Statement<unknown>) =>
    Promise.resolve(values.length === 0 ? listings.splice(0, 1) : { stamp: '', missing: ['1'] });
  const connect = () => Promise.resolve({ close: () => Promise.resolve() });
  const { found } = await watchCatalogs({ run, connect } as unknown as CatalogAccess, systemClock, never)(['shop'], 0);
  expect(found).toHaveLength(obstacles);
});

test('an obstacle in the catalogs outlasts a refused session, and ends when they pass', async () => {
  const errors = new Map([['billing', '58P01']]);
  const check = catalogsWith(errors);
  const { found } = await check();
  expect(found).toMatchObject([{ database: 'billing' }]);
  errors.set('billing', '53300');
  for (let round = 0; round < 3; round++) expect((await check()).found).toEqual(found);
  errors.clear();
  expect(await check()).toEqual({ found: [] });
});

test('a database stays unchecked while the others pass, and is forgotten with its last slot', async () => {
  const errors = new Map([['billing', '28000']]);
  const check = catalogsWith(errors);
  const unchecked = 'the catalogs of database billing: refused';
  expect([await check(), await check(), await check()]).toEqual(Array(3).fill({ found: [], unchecked }));
  errors.set('shop', '58P01');
  await check();
  expect(await check()).toMatchObject({ found: [{ database: 'shop' }], unchecked });
  expect(await check([])).toEqual({ found: [] });
});

test.each([
  ['a lock', '55P03', true],
  ['a missing right', '28000', undefined],
])('whether a check that lasts without a result counts as failing: %s', async (_, state, keepsFailing) => {
  let nowMs = 0;
  const errors = new Map([['shop', state]]);
  const check = catalogsWith(errors, { ...systemClock, monotonicMs: () => nowMs });
  expect((await check()).keepsFailing).toBeUndefined();
  nowMs = 60_000;
  const { found, keepsFailing: fails } = await check();
  expect([found, fails]).toEqual([[], keepsFailing]);
  errors.clear();
  expect(await check()).toEqual({ found: [] });
});

test('the first call checks every database, and one that runs out of time says so', async () => {
  const [errors, databases] = [new Map([['c', '58P01']]), ['a', 'b', 'c']];
  expect(await catalogsWith(errors)(databases)).toMatchObject({ found: [{ database: 'c' }] });
  let nowMs = 0;
  const slowly = catalogsWith(errors, { ...systemClock, monotonicMs: () => (nowMs += 900) });
  expect(await slowly(databases)).toMatchObject({ found: [], isPartial: true });
  expect(await slowly(databases)).toEqual({ found: [{ kind: 'catalogs', database: 'c', message: 'refused' }] });
});

test("a template's database takes no turn from those of the consumers", () => {
  const slots = [
    { type: 'logical', name: 'orders', database: 'shop' },
    { type: 'logical', name: templateName('postgres'), database: 'postgres' },
  ];
  expect(databasesIn({ slots, privileges: { superuser: true } } as unknown as ServerLook)).toEqual(['shop']);
});

const slot = { name: 'orders', database: 'shop', target: 1n };
const rowWith = (maxReplicationSlots: number) =>
  ({
    inRecovery: true,
    slots: [{ synced: true, database: 'shop' }],
    settings: { maxReplicationSlots },
  }) as unknown as LookRow;

test('a synchronized copy is reported as not read while fewer than two slots are free', () => {
  const prober = createProber({} as Pool, systemClock, 100);
  expect(prober.unmadeIn(rowWith(3))).toEqual([]);
  expect(prober.unmadeIn(rowWith(2))).toMatchObject([{ subject: 'synchronized copies', cause: 'not_possible' }]);
});

test('a probe whose login is refused is reported as not made', async () => {
  const prober = createProber(
    { decode: () => Promise.reject(errorWith('28000')) } as unknown as Pool,
    systemClock,
    100,
  );
  await prober.probeSlot(slot, never);
  expect(prober.unmadeIn(rowWith(10))).toEqual([
    { subject: 'synchronized copies', cause: 'not_possible', why: 'refused' },
  ]);
});

/** `answer` gives the result of each statement, by its verb. */
function proberWith(answer: (verb: string) => unknown, clock = systemClock) {
  let closed = 0;
  const run = ({ verb }: Statement<unknown>) => Promise.resolve(verb).then(answer);
  const connection = { run, close: () => Promise.resolve(void (closed += 1)) } as unknown as Connection;
  const decode: Pool['decode'] = (_database, work) => work(connection);
  const prober = createProber({ decode } as Pool, clock, 100);
  return { probe: () => prober.probeSlot(slot, never), closed: () => closed };
}

test('a canceled probe is evidence only if it has read until its timeout', async () => {
  const canceledAfter = (ms: number): Promise<unknown> => {
    let nowMs = 0;
    const answer = (verb: string): false => {
      if (!verb.startsWith('read')) return false;
      nowMs = ms;
      throw errorWith('57014');
    };
    return proberWith(answer, { ...systemClock, monotonicMs: () => nowMs }).probe();
  };
  await expect(canceledAfter(100)).resolves.toEqual({ readMs: 100 });
  await expect(canceledAfter(99)).rejects.toThrow('refused');
});

test('a probe that replay does not reach times out, and leaves no temporary copy', async () => {
  const { probe, closed } = proberWith(() => true);
  await expect(probe()).rejects.toMatchObject({ trouble: 'timeout' });
  expect(closed()).toBe(1);
});

test('a missing right does not clear a failed read', async () => {
  let failing = { verb: 'read', state: 'XX000' };
  const { probe } = proberWith((verb) => verb.startsWith(failing.verb) && Promise.reject(errorWith(failing.state)));
  await expect(probe()).rejects.toThrow('refused');
  failing = { verb: 'make', state: '42501' };
  await expect(probe()).rejects.toThrow('refused');
});
