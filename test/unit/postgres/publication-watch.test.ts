import { describe, expect, test } from 'vitest';
import type { Clock } from '../../../src/base/clock.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import type { PublicationCheck } from '../../../src/domain/publications.ts';
import type { ServerLook } from '../../../src/domain/server.ts';
import type { DeclaredSlot } from '../../../src/domain/slot.ts';
import { plan } from '../../../src/plan/plan.ts';
import { watchPublications } from '../../../src/postgres/look/publication-watch.ts';
import type { Publication } from '../../../src/postgres/sql/publications.ts';
import { aConfig, actionsOf, declared, holdOf, withLook } from '../../support/situations.ts';
import { aLogicalSlot, aPrimaryLook } from '../../support/turns.ts';

const slot = aLogicalSlot({ active: false, catalogXmin: 700 });
const older = (name: string): Publication => ({ name, xmin: 600 });
const newer = (name: string): Publication => ({ name, xmin: 800 });

interface Scene {
  readonly existing: readonly Publication[];
  /** The publications with which decoding fails. */
  readonly failing?: readonly string[];
  readonly publications?: readonly string[];
  readonly look?: Partial<ServerLook>;
  readonly isIdle?: boolean;
}

/** Polls once a second for ten minutes. */
async function watched({ existing, failing = [], publications, look = {}, isIdle = false }: Scene) {
  const counts = { lists: 0, decodings: 0 };
  let nowMs = 0;
  const watch = watchPublications({
    clock: { monotonicMs: () => nowMs } as Clock,
    list: () => {
      counts.lists += 1;
      return Promise.resolve(existing);
    },
    isTooNew: (_slot, name) => {
      counts.decodings += 1;
      return Promise.resolve(failing.includes(name));
    },
  });
  const slots = new Map<string, DeclaredSlot>(publications && [['orders', { ...declared, publications }]]);
  let check: PublicationCheck | undefined;
  for (; nowMs < 600_000; nowMs += 1_000) {
    const polled = aPrimaryLook({ slots: [slot], currentLsn: BigInt(isIdle ? 0 : nowMs), ...look });
    check = watch.annotate(polled, slots).publications?.get('orders');
    await new Promise(setImmediate);
  }
  return { ...counts, tooNew: check?.tooNew ?? [], missing: check?.missing ?? [] };
}

describe('the check of publications', () => {
  test.each<[string, Scene, readonly string[], number]>([
    ['the only publication is too new', { existing: [newer('p')], failing: ['p'] }, ['p'], 1],
    ['it was only altered', { existing: [newer('p')] }, [], 1],
    ['a second one came later', { existing: [older('p'), newer('q')], failing: ['q'] }, [], 0],
    ['one was altered and one came later', { existing: [newer('p'), newer('q')], failing: ['q'] }, [], 1],
    [
      "the later one has the slot's name",
      { existing: [older('p'), newer('orders')], failing: ['orders'] },
      ['orders'],
      1,
    ],
    [
      'the later one is declared',
      { existing: [older('p'), newer('q')], failing: ['q'], publications: ['p', 'q'] },
      ['q'],
      1,
    ],
    ['there is none', { existing: [] }, [], 0],
    ['PostgreSQL 18 skips it', { existing: [newer('p')], look: { versionNum: 180_006 } }, [], 0],
  ])('%s', async (_name, scene, tooNew, decodings) => {
    expect(await watched(scene)).toMatchObject({ tooNew, decodings });
  });

  test('opens few connections, and none for a slot in use or while nothing is written', async () => {
    const existing = [older('p')];
    expect((await watched({ existing })).lists).toBeLessThan(40);
    expect((await watched({ existing, isIdle: true })).lists).toBe(1);
    expect((await watched({ existing, look: { slots: [{ ...slot, active: true }] } })).lists).toBe(0);
  });

  test('finds a missing publication also while the consumer is connected', async () => {
    const look = { versionNum: 180_006, slots: [{ ...slot, active: true }] };
    expect(await watched({ existing: [older('p')], publications: ['p', 'q'], look })).toMatchObject({ missing: ['q'] });
  });
});

describe('a declared slot', () => {
  const config = aConfig({ slots: new Map([['orders', { ...declared, publications: ['p'] }]]) });
  const viewWith = (check: Partial<PublicationCheck> | null) => {
    const found = { database: 'shop', declared: ['p'], missing: [], tooNew: [], ...check };
    const publications = new Map(check === null ? [] : [['orders', found]]);
    const view = withLook('alpha', { slots: [], publications }, { config });
    return {
      ...view,
      consul: { ...view.consul, keys: { ...view.consul.keys!, status: null } },
      memory: { ...view.memory, lastStatus: null },
      ledger: { ...view.ledger!, slots: new Map() },
    };
  };

  test.each<[string, Partial<PublicationCheck> | null, boolean]>([
    ['before the first check', null, false],
    ['after a check of another declaration', { declared: ['q'] }, false],
    ['while its publication is missing', { missing: ['p'] }, true],
  ])('waits %s', (_name, check, isProblem) => {
    const view = viewWith(check);
    expect(actionsOf(view, 'create_logical_slot')).toEqual([]);
    expect(holdOf(view, 'slot orders')).toBe('it is created once the database shop has the publication p');
    expect(plan(view).problems.some(({ code }) => code === 'slot_publication_missing')).toBe(isProblem);
  });

  test('is created once its publication exists', () => {
    expect(actionsOf(viewWith({}), 'create_logical_slot')).toMatchObject([{ slot: 'orders' }]);
  });
});

test.each<[unknown, readonly string[] | undefined, number]>([
  [['a', 'b,c'], ['a', 'b,c'], 0],
  ['a', ['a'], 0],
  ['a, b, a', ['a', 'b'], 0],
  [[], undefined, 0],
  [{ a: true }, undefined, 1],
  [['a', ''], undefined, 1],
])('publications: %j', (value, publications, warnings) => {
  const { config, problems } = decodeDynamicConfig(
    JSON.stringify({ slots: { orders: { ...declared, publications: value } } }),
  );
  expect(config?.slots.get('orders')).toEqual({ ...declared, publications });
  expect(problems.map(({ severity }) => severity)).toEqual(Array<string>(warnings).fill('warning'));
});
