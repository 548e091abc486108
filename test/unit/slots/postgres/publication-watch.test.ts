import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import type { Clock } from '../../../../src/base/clock.ts';
import { decodeDynamicConfig } from '../../../../src/config/dynamic.ts';
import type { PublicationCheck } from '../../../../src/domain/publications.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { DeclaredSlot, Gap } from '../../../../src/domain/slot.ts';
import type { Publication } from '../../../../src/postgres/sql/publications.ts';
import { publicationGaps, publicationProblems } from '../../../../src/slots/plan/publication-problems.ts';
import { watchPublications } from '../../../../src/slots/postgres/look/publication-watch.ts';
import { aConfig, actionsOf, declared, holdOf, withLook } from '../../../support/situations.ts';
import { aLogicalSlot, aPrimaryLook, aView } from '../../../support/turns.ts';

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
      return Promise.resolve({ existing, walEnd: 0n });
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

describe('a missing publication on PostgreSQL 18', () => {
  /** Ten seconds in which the WAL grows by 100 bytes. */
  interface Period {
    readonly existing: readonly string[];
    readonly publications?: readonly string[];
    /** Who moves the slot to the end of the WAL. */
    readonly movedBy?: 'consumer' | 'agent';
    readonly isUnreadable?: boolean;
  }

  async function played(periods: readonly Period[]) {
    let [nowMs, confirmedFlushLsn, currentLsn] = [0, 0n, 0n];
    let existing: readonly Publication[] | null = [];
    const watch = watchPublications({
      clock: { monotonicMs: () => nowMs } as Clock,
      list: () =>
        existing === null
          ? Promise.reject(new Error('no entry in pg_hba.conf'))
          : Promise.resolve({ existing, walEnd: currentLsn }),
      isTooNew: () => Promise.reject(new Error('nothing is decoded on PostgreSQL 18')),
    });
    const severities: string[] = [];
    let gaps: readonly Gap[] = [];
    for (const { existing: names, publications, movedBy, isUnreadable = false } of periods) {
      existing = isUnreadable ? null : names.map(newer);
      const slots = new Map<string, DeclaredSlot>(publications && [['orders', { ...declared, publications }]]);
      let look = aPrimaryLook();
      for (let second = 0; second < 10; second += 1, nowMs += 1_000) {
        currentLsn += 10n;
        if (movedBy !== undefined) confirmedFlushLsn = currentLsn;
        const polled = { ...slot, confirmedFlushLsn, active: movedBy === 'consumer' };
        look = watch.annotate(aPrimaryLook({ versionNum: 180_006, slots: [polled], currentLsn }), slots);
        await new Promise(setImmediate);
      }
      severities.push(publicationProblems(aView('alpha'), aConfig({ slots }), look)[0]?.severity ?? 'ok');
      gaps = publicationGaps(look);
    }
    return [
      severities.join(' '),
      gaps.map(({ from, to, why }) => `${from}-${to}${why.includes('unknown') ? '?' : ''}`),
    ];
  }

  const read = (...existing: string[]): Period => ({ existing, movedBy: 'consumer' });
  const needing = (name: string, period: Period): Period => ({ ...period, publications: [name] });

  test.each<[string, readonly Period[], string, readonly string[]]>([
    ['the only one is dropped and created again', [read('p'), read(), read('p')], 'ok error ok', ['60-210']],
    [
      'a declared one is, beside another',
      [read('p', 'q'), read('q'), read('p', 'q')].map((period) => needing('p', period)),
      'ok error ok',
      ['60-210'],
    ],
    [
      'the slot is declared meanwhile',
      [read('p'), read(), needing('p', read()), needing('p', read('p'))],
      'ok error error ok',
      ['60-310'],
    ],
    ['it is missing at the first check already', [read(), read('p')], 'error ok', ['10-110?']],
    ['the consumer is away', [read('p'), { existing: [] }, { existing: ['p'] }], 'ok error ok', ['60-210']],
    ['another one is created instead', [read('p'), read(), read('q'), read('q', 'p')], 'ok error error ok', ['60-310']],
    [
      'its replacement is declared',
      [read('p'), read(), read('q'), needing('q', read('q'))],
      'ok error error ok',
      ['60-310'],
    ],
    ['the database cannot be read', [read('p'), { ...read(), isUnreadable: true }, read('p')], 'ok warning ok', []],
    [
      'the slot came first, and only the agent has moved it',
      [{ existing: [], movedBy: 'agent' }, read('p')],
      'warning ok',
      [],
    ],
    ['a misspelt declaration is corrected', [needing('typo', read('p')), needing('p', read('p'))], 'error ok', []],
    ["another consumer's is dropped", [read('p', 'q'), read('p'), read('p', 'q')], 'ok ok ok', []],
  ])('%s', async (_name, periods, severities, gaps) => {
    expect(await played(periods)).toEqual([severities, gaps]);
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
    ['while its database cannot be read', { declared: [], unreadable: 'no entry in pg_hba.conf' }, true],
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
