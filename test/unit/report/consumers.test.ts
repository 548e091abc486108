import { describe, expect, test } from 'vitest';
import { plan } from '../../../src/agent/plan/plan.ts';
import { planMember, wantedMember } from '../../../src/agent/plan/publish.ts';
import { concernsIn } from '../../../src/cluster/concerns.ts';
import { type Consumer, consumersIn } from '../../../src/cluster/consumers.ts';
import { consumerLines, slotsDocument } from '../../../src/commands/slots/slots.ts';
import { decodeMember, encodeMember } from '../../../src/consul/codec/member.ts';
import { mostValueBytes } from '../../../src/consul/codec/packed.ts';
import type { ClusterKeys, Member } from '../../../src/domain/cluster.ts';
import type { ReplicationClient, ServerLook } from '../../../src/domain/server.ts';
import type { SlotVerdict } from '../../../src/domain/slot.ts';
import { metricsPage, outcomeTally } from '../../../src/report/metrics/metrics.ts';
import { invalidationText } from '../../../src/report/summaries/consumers.ts';
import type { View } from '../../../src/turn/view.ts';
import { startRest } from '../../support/rest.ts';
import { after } from '../../support/situations.ts';
import {
  aKey,
  aLogicalReport,
  aLogicalSlot,
  aPrimaryLook,
  aStandbyLook,
  aStatus,
  aView,
  nowWallMs,
  sessionOf,
} from '../../support/turns.ts';

const mib = 1_024n * 1_024n;
const debezium: ReplicationClient = {
  ...{ applicationName: 'debezium', clientAddress: '10.0.0.7', state: 'streaming', syncState: 'async' },
  ...{ sentLsn: null, replayLsn: null, slotName: 'orders', sinceWallMs: nowWallMs - 60_000 },
};

interface Primary {
  readonly client?: ReplicationClient;
  readonly end?: bigint;
  readonly restart?: bigint;
  readonly limit?: bigint | null;
  readonly walKeepBytes?: bigint;
}

function lookOf({ client, end = 20n * mib, restart = 17n * mib, limit = 1_024n * mib, ...more }: Primary): ServerLook {
  return aPrimaryLook({
    currentLsn: end,
    slots: [aLogicalSlot({ restartLsn: restart, confirmedFlushLsn: restart })],
    replication: client === undefined ? [] : [client],
    settings: { ...aPrimaryLook().settings, maxSlotWalKeepBytes: limit, ...more },
  });
}

function polled(view: View, primary: Primary, ms = 5_000): View {
  return after(view, [{ kind: 'look', look: lookOf(primary), startedAtMs: view.nowMs + ms }], ms);
}

/** Polls every 5 s. */
function during(seconds: number, primaryAt: (second: number) => Primary, from: View = aView('alpha')): View {
  let view = from;
  for (let second = 0; second <= seconds; second += 5) view = polled(view, primaryAt(second));
  return view;
}

function stored(member: Member): Member {
  return decodeMember(encodeMember(member), (place) => expect.fail(`${place} cannot be read`))!;
}

/** The keys after the primary's agent has written its own. */
function published(view: View): ClusterKeys {
  const keys = view.consul.keys!;
  const key = aKey(stored(wantedMember(view, [])), { session: sessionOf('alpha') });
  return { ...keys, members: new Map(keys.members).set('alpha', key), status: null };
}

const consumerOf = (view: View): Consumer => consumersIn(published(view))[0]!;

test.each([
  [true, 'confirms nothing for a minute', () => ({ client: debezium })],
  [undefined, 'keeps confirming', (second: number) => ({ client: debezium, restart: 17n * mib + BigInt(second) })],
  [undefined, 'has confirmed everything', () => ({ client: debezium, restart: 20n * mib })],
  [undefined, 'is not connected', () => ({})],
])('a consumer is stalled (%s) if it %s', (isStalled, _what, primaryAt) => {
  expect(consumerOf(during(65, (second) => ({ ...primaryAt(second), limit: null }))).isStalled).toBe(isStalled);
});

const writing = (second: number): bigint => 20n * mib + BigInt(second) * mib;

describe('the connection', () => {
  test('has its client and its start', () => {
    expect(consumerOf(polled(aView('alpha'), { client: debezium }))).toMatchObject({
      ...{ slot: 'orders', isConnected: true, sinceWallMs: nowWallMs - 60_000, isSinceExact: true },
      ...{ clientAddress: '10.0.0.7', applicationName: 'debezium', lagBytes: Number(3n * mib) },
    });
  });

  test('keeps the time of a disconnect and the last client', () => {
    const view = during(60, (second) => (second < 10 ? { client: debezium } : {}));
    expect(consumerOf(view)).toMatchObject({
      ...{ isConnected: false, sinceWallMs: nowWallMs + 15_000, isSinceExact: true, applicationName: 'debezium' },
    });
  });

  test('has no exact time for a disconnect that the agent did not see', () => {
    expect(consumerOf(during(60, () => ({})))).toMatchObject({ sinceWallMs: nowWallMs + 5_000, isSinceExact: false });
    const trouble = { kind: 'server_trouble', trouble: 'timeout', why: 'no answer', copyInterrupted: false } as const;
    const blind = after(polled(aView('alpha'), { client: debezium }), [trouble]);
    expect(consumersIn(published(blind))).toEqual([]);
    expect(consumerOf(polled(blind, {}))).toMatchObject({ isConnected: false, isSinceExact: false });
  });

  test('is not reported by a former primary', () => {
    const view = polled(aView('alpha'), { client: debezium });
    const demoted = after(view, [{ kind: 'look', look: aStandbyLook(), startedAtMs: view.nowMs }]);
    expect(wantedMember(demoted, []).extras).not.toHaveProperty('consumers');
  });
});

describe('the time until invalidation', () => {
  // The slot is in the segment from 16 MB on, and 64 further segments are kept.
  const invalidAt = 1_056;

  test('follows the rate of the WAL while the slot stands still', () => {
    const consumer = consumerOf(during(400, (second) => ({ end: writing(second) })));
    expect(consumer).toMatchObject({ safeBytes: (invalidAt - 420) * Number(mib), secondsLeft: invalidAt - 420 });
    expect(invalidationText(consumer)).toBe('in about 11 min (636 MB left)');
  });

  test('follows the difference of both rates for a slow consumer', () => {
    const slow = (second: number): Primary => ({
      ...{ client: debezium, end: writing(second), restart: 16n * mib + (BigInt(second) * mib) / 2n },
    });
    expect(consumerOf(during(400, slow)).growth).toBe(Number(mib / 2n));
  });

  test('is never estimated for a consumer that keeps up in steps', () => {
    let view = aView('alpha');
    for (let second = 0; second < 400; second += 5) {
      view = polled(view, { client: debezium, end: writing(second), restart: writing(second - (second % 30)) });
      expect(consumerOf(view).secondsLeft).toBeNull();
    }
  });

  test('is estimated within seconds for a connected consumer that stalls close to the limit', () => {
    const stallsAt = (at: number) => (second: number) => ({
      ...{ client: debezium, limit: 64n * mib, end: writing(second), restart: writing(Math.min(second, at)) },
    });
    for (const at of [0, 200]) {
      expect(consumerOf(during(at + 10, stallsAt(at))).secondsLeft).toBeNull();
      expect(consumerOf(during(at + 15, stallsAt(at))).secondsLeft).toBeLessThan(70);
    }
  });

  test('is not estimated on an idle server, or without a limit', () => {
    const idle = during(400, (second) => ({ end: 20n * mib + BigInt(second * 4) }));
    expect(invalidationText(consumerOf(idle))).toBe('after 1 GB more WAL');
    expect(invalidationText(consumerOf(during(60, (second) => ({ end: writing(second), limit: null }))))).toBeNull();
  });

  test('is over once the limit is passed, unless wal_keep_size keeps more', () => {
    const end = 2_000n * mib;
    expect(invalidationText(consumerOf(polled(aView('alpha'), { end })))).toBe('at the next checkpoint');
    const kept = polled(aView('alpha'), { end, walKeepBytes: 2_048n * mib });
    expect(consumerOf(kept).safeBytes).toBe(Number(80n * mib));
  });
});

describe('the member key', () => {
  /** How often the key is written in that time. */
  function writesDuring(from: View, seconds: number, primaryAt: (second: number) => Primary): number {
    const write = (view: View): View => ({
      ...view,
      consul: { ...view.consul, keys: { ...view.consul.keys!, members: published(view).members } },
      memory: { ...view.memory, memberWrittenAtMs: view.nowMs },
    });
    let [view, writes] = [write(from), 0];
    for (let second = 1; second <= seconds; second += 1) {
      view = polled(view, primaryAt(second), 1_000);
      if (planMember(view, wantedMember(view, [])).length > 0) [view, writes] = [write(view), writes + 1];
    }
    return writes;
  }

  test.each([{}, { client: debezium, restart: 20n * mib }])('is not written on an idle server: %#', (primary) => {
    expect(writesDuring(polled(aView('alpha'), primary), 600, () => primary)).toBe(0);
  });

  test('is written once for a consumer that stays behind', () => {
    const primary = { client: debezium };
    expect(writesDuring(polled(aView('alpha'), primary), 600, () => primary)).toBe(1);
  });

  test('is written once after the load has ended, to withdraw the estimate', () => {
    const loaded = during(400, (second) => ({ end: writing(second) }));
    expect(writesDuring(loaded, 600, () => ({ end: writing(400) }))).toBe(1);
  });

  test('is written at most once in loop_wait for a consumer that keeps reconnecting', () => {
    const flapping = (second: number): Primary =>
      second % 2 === 0 ? {} : { client: { ...debezium, sinceWallMs: nowWallMs + second * 1_000 } };
    expect(writesDuring(polled(aView('alpha'), {}), 60, flapping)).toBe(6);
  });

  test('holds 1,000 consumers with the longest names without compression', () => {
    const names = Array.from({ length: 1_000 }, (_, at) => String(at).padStart(63, 'x'));
    const position = 2n ** 52n;
    const client = { ...debezium, applicationName: '"'.repeat(63), clientAddress: `${'ffff:'.repeat(7)}ffff` };
    const look: ServerLook = {
      ...lookOf({ end: position }),
      slots: names.map((name) => aLogicalSlot({ name, restartLsn: position })),
      replication: names.map((slotName) => ({ ...client, slotName })),
    };
    const verdicts = names.map((slot): SlotVerdict => ({
      slot,
      type: 'logical',
      verdict: { kind: 'ready' },
      position,
    }));
    const member = wantedMember({ ...after(aView('alpha'), [{ kind: 'look', look, startedAtMs: 0 }]), verdicts }, []);
    const text = encodeMember(member);
    expect(text).not.toContain('slotkeeper_gzip');
    expect(text.length).toBeLessThan(mostValueBytes * 0.95);
    expect(member.extras?.consumers?.size).toBe(1_000);
    expect(stored(member).extras?.consumers).toEqual(member.extras?.consumers);
  });

  test('loses only a report that cannot be read', () => {
    const consumers = { a: 'yes', b: [true, 9e15], c: [false, 5] };
    const places: string[] = [];
    const member = decodeMember(JSON.stringify({ role: 'primary', slotkeeper: { consumers } }), (at) =>
      places.push(at),
    );
    expect([...member!.extras!.consumers!.keys()]).toEqual(['c']);
    expect(places).toEqual(['slotkeeper.consumers.a', 'slotkeeper.consumers.b.since_ms', 'slotkeeper.consumers.b']);
  });
});

describe('every interface', () => {
  const view = during(400, (second) => ({ client: debezium, end: writing(second) }));
  const json = {
    ...{ slot: 'orders', connected: true, since: '2026-01-02T03:03:05.000Z', since_exact: true },
    ...{ client_addr: '10.0.0.7', application_name: 'debezium', lag_bytes: 403 * Number(mib) },
    ...{ safe_wal_bytes: 636 * Number(mib), invalidation_seconds: 636 },
  };

  test('slots', () => {
    expect(consumerLines(consumersIn(published(view)), { columns: null, colour: false })).toContain(
      '| orders | yes       | 2026-01-02 03:03:05 | 403 MB | debezium at 10.0.0.7 | in about 11 min (636 MB left) |',
    );
    expect(slotsDocument(published(view))['consumers']).toEqual([json]);
  });

  test('REST', async () => {
    const rest = await startRest();
    rest.server.show({ view: { ...view, consul: { ...view.consul, keys: published(view) } }, plan: plan(view) });
    expect((await rest.get('/slots')).body['consumers']).toEqual([json]);
  });

  test('metrics', async () => {
    const moment = { turn: { view, plan: plan(view) }, turnAtMs: view.nowMs, nowMs: view.nowMs, nowWallMs };
    const { text } = await metricsPage(moment, outcomeTally());
    expect(text.replaceAll('scope="demo",name="alpha",', '').split('\n')).toEqual(
      expect.arrayContaining([
        'slotkeeper_slot_consumer_connected{slot="orders"} 1',
        `slotkeeper_slot_consumer_since_timestamp_seconds{slot="orders"} ${nowWallMs / 1_000 - 60}`,
        'slotkeeper_slot_consumer_info{slot="orders",client_addr="10.0.0.7",application_name="debezium"} 1',
        `slotkeeper_slot_safe_wal_bytes{slot="orders"} ${json.safe_wal_bytes}`,
        'slotkeeper_slot_invalidation_seconds{slot="orders"} 636',
      ]),
    );
  });
});

test('a slot that reaches its limit within an hour is part of the assessment', () => {
  const found = (limit: bigint) =>
    concernsIn(published(during(120, (second) => ({ end: writing(second), limit })))).flatMap((concern) =>
      concern.subject === 'consumer' ? [concern.found] : [],
    );
  expect(found(1_024n * mib)).toEqual(['max_slot_wal_keep_size will soon invalidate orders (123 MB behind)']);
  expect(found(100_000n * mib)).toEqual([]);
});

test('its hint blames the consumer only if the keys show no other cause', () => {
  const keys = published(during(120, (second) => ({ client: debezium, end: writing(second) })));
  const fixWith = (confirmed: bigint, problems: readonly string[]) => {
    const status = aStatus({ optime: writing(120), slots: new Map([['orders', confirmed]]) });
    const logical = new Map([['orders', aLogicalReport({ restartLsn: 17n * mib })]]);
    const key = keys.members.get('alpha')!;
    const leader = { ...key, value: { ...key.value!, extras: { ...key.value!.extras!, problems } } };
    const concerns = concernsIn({
      ...keys,
      members: new Map(keys.members).set('alpha', leader),
      status: aKey({ ...status, extras: { ...status.extras!, logical } }),
    });
    return concerns.find(({ subject }) => subject === 'consumer')?.fix;
  };
  expect(fixWith(17n * mib, [])).toMatch(/^start the consumer, or find out/);
  expect(fixWith(writing(119), [])).toMatch(/^the consumer keeps up, so look for an open or prepared transaction/);
  expect(fixWith(17n * mib, ['gate_waits'])).toMatch(/^consumers wait for a standby/);
});
