import { describe, expect, test } from 'vitest';
import { noTags } from '../../../../src/domain/config.ts';
import type { CopyResult } from '../../../../src/domain/local.ts';
import { aDisk, down, leadConfig, managed, managedKeys, memberKeyOf } from '../../../support/lead.ts';
import { aConfig, actionsOf, after, done, failed, kindsOf, statusKey } from '../../../support/situations.ts';
import { aKey, aLedger, aLogicalReport, aMember } from '../../../support/turns.ts';

const copy = aDisk({ state: 'in production' }, { isStandby: true, isCopy: true });
const fresh = (pieces: Parameters<typeof managed>[1] = {}) => managed('beta', { local: down(copy), ...pieces });
const first = (view = fresh()) => actionsOf(view, 'bring_slots')[0]!;
/** The action has ended, and the directory has been looked at again. */
const seen = (view: ReturnType<typeof fresh>) =>
  after(view, [{ kind: 'disk', startedAtMs: view.nowMs + 50, disk: copy }]);
const patroniStatus = aKey({ optime: 0x4000n, slots: new Map(), retainSlots: [], extras: null });
const result: CopyResult = {
  copied: [{ name: 'orders', restartLsn: 0x2000n, snapshot: 'copied' }],
  skipped: [],
  downMs: 0,
};

describe('a copy of a server that has not been started', () => {
  test('gets the slots first, and is started then', () => {
    expect(first().request).toEqual({
      primaryUrl: 'postgres://alpha.test:5432/postgres',
      slots: [{ name: 'orders', database: 'shop', plugin: 'pgoutput', made: false, incarnation: 0x1000n }],
    });
    expect(kindsOf(fresh())).not.toContain('start_server');
    const brought = seen(after(fresh(), [done(first(), result)]));
    expect(kindsOf(brought)).toContain('start_server');
    expect(kindsOf(brought)).not.toContain('bring_slots');
  });

  test.each([
    ['that fails', failed(first())],
    ['no slot can be had', done(first(), { copied: [], skipped: [{ name: 'orders', why: 'too old' }], downMs: 0 })],
  ])('is started without them where %s', (_, outcome) => {
    expect(kindsOf(seen(after(fresh(), [outcome])))).toContain('start_server');
  });

  test('is remembered to have them, also by an agent that has known other data', () => {
    const ledger = aLedger('beta', { slots: new Map() });
    expect(after(fresh({ view: { ledger } }), [done(first(), result)]).ledger?.slots.get('orders')).toEqual({
      made: false,
      decodable: true,
      mappingsFrom: 0x2000n,
      firstRestartLsn: 0x2000n,
      incarnation: 0x1000n,
      identity: null,
    });
  });

  test('gets the declared slots while a Patroni leads', () => {
    const view = fresh({ keys: managedKeys({ status: patroniStatus }), config: aConfig() });
    expect(first({ ...view, memory: { ...view.memory, lastStatus: patroniStatus.value } }).request.slots).toEqual([
      { name: 'orders', database: 'shop', plugin: 'pgoutput', made: false, incarnation: null },
    ]);
  });

  const newer = aMember('alpha');
  const ofMajor16 = memberKeyOf('alpha', { extras: { ...newer.extras!, serverVersionNum: 160_014 } });
  const members = new Map([...managedKeys().members, ['alpha', ofMajor16] as const]);
  test.each([
    ['it has been started before', { local: down(aDisk({ state: 'shut down in recovery' }, { isStandby: true })) }],
    ['it is never to lead', { self: { tags: { ...noTags, nofailover: true } } }],
    ['there is no slot', { keys: managedKeys({ status: statusKey({ logical: new Map() }) }) }],
    [
      'the slot is lost',
      {
        keys: managedKeys({
          status: statusKey({ logical: new Map([['orders', aLogicalReport({ invalidation: 'wal_removed' })]]) }),
        }),
      },
    ],
  ])('is started at once where %s', (_, pieces) => {
    expect(kindsOf(fresh(pieces))).not.toContain('bring_slots');
    expect(kindsOf(fresh(pieces))).toContain('start_server');
  });

  test('gets them from 16 on by default', () => {
    expect(kindsOf(fresh({ keys: managedKeys({ members }) }))).toContain('bring_slots');
  });

  test('leaves failover slots to PostgreSQL, except on a cascading standby', () => {
    const status = statusKey({ logical: new Map([['orders', aLogicalReport({ failover: true })]]) });
    const keys = managedKeys({ status });
    expect(first(fresh({ keys })).request.slots[0]?.synced).toBe(true);
    const self = { tags: { ...noTags, replicatefrom: 'gamma' } };
    expect(first(fresh({ keys, self })).request.slots[0]).not.toHaveProperty('synced');
  });

  test('gets them from 16 on where they are copied by file', () => {
    const config = leadConfig({}, { failoverSlots: { ...fresh().config!.failoverSlots, method: 'file_copy' } });
    expect(kindsOf(fresh({ keys: managedKeys({ members }), config }))).toContain('bring_slots');
  });
});
