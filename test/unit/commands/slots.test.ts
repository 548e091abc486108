import { describe, expect, it } from 'vitest';
import { slotHistoryLines } from '../../../src/commands/slots/slot-history.ts';
import { slotRows } from '../../../src/commands/slots/slot-rows.ts';
import { gateLines, lostLines, slotLines, slotsDocument, templateLines } from '../../../src/commands/slots/slots.ts';
import { toJson } from '../../../src/commands/terminal/json.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import {
  type ClusterKeys,
  type GateReport,
  type Member,
  noKeys,
  type SlotHistoryEntry,
} from '../../../src/domain/cluster.ts';
import { noTags } from '../../../src/domain/config.ts';
import { templateRows } from '../../../src/report/summaries/explain.ts';
import { aLogicalReport, aMember, because } from '../../support/turns.ts';
import { key, keys, megabyte, plain, verdicts } from './some-cluster.ts';

describe('slots', () => {
  it('shows each slot on each member, the leader first', () => {
    const rows = slotRows(keys).map(({ slot, member, verdict, method, lag_bytes, reason }) => [
      slot,
      member,
      verdict,
      method,
      lag_bytes,
      reason,
    ]);
    expect(rows).toEqual([
      ['audit', 'pg2', 'ready', 'template', null, ''],
      ['gone', 'pg1', 'lost', null, null, expect.stringContaining('it was dropped')],
      ['gone', 'pg2', 'lost', null, null, expect.stringContaining('it was dropped')],
      ['gone', 'pg3', 'unknown', null, null, 'its key cannot be read'],
      ['orders', 'pg1', 'primary', null, null, ''],
      ['orders', 'pg2', 'not_ready', 'template', 1_048_576, 'waits for a restart'],
      ['orders', 'pg3', 'unknown', null, null, 'its key cannot be read'],
    ]);
  });

  describe('on a standby that has nothing to report about a declared slot', () => {
    const config = key(decodeDynamicConfig('{"slots": {"new": {"database": "shop", "plugin": "pgoutput"}}}').config);
    const rowOf = (slot: string, name: string, change: Partial<Member>) => {
      const before = keys.members.get(name)!;
      const members = new Map(keys.members).set(name, { ...before, value: { ...before.value!, ...change } });
      const { value } = keys.status!;
      const logical = new Map([['orders', aLogicalReport()]]);
      const status = key({ ...value!, extras: { ...value!.extras!, logical } });
      return slotRows({ ...keys, config, members, status }).find((row) => row.slot === slot && row.member === 'pg2');
    };

    it('says that the slot is not created yet', () => {
      expect(rowOf('new', 'pg1', {})).toMatchObject({ verdict: 'not_ready', code: 'not_created' });
    });

    it('says what the primary waits for', () => {
      const reason = { code: 'awaits_publications', database: 'shop', publications: ['p'] } as const;
      const slots = verdicts(['new', { kind: 'not_ready', reason }, null]);
      expect(rowOf('new', 'pg1', { slots })).toMatchObject({ verdict: 'not_ready', code: 'awaits_publications' });
    });

    it('names the tag that keeps slots away, and otherwise does not guess', () => {
      const slots = verdicts();
      const tags = { ...noTags, nofailover: true };
      expect(rowOf('orders', 'pg2', { slots, tags })).toMatchObject({ verdict: 'not_ready', code: 'tagged' });
      expect(rowOf('orders', 'pg2', { slots })).toMatchObject({ verdict: 'unknown' });
    });
  });

  it('does not call a slot absent from the primary when the status is unreadable', () => {
    const rows = slotRows({ ...keys, status: { ...keys.status!, value: null } });
    expect(rows.find(({ slot, role }) => slot === 'orders' && role === 'leader')).toMatchObject({ verdict: 'unknown' });
  });

  it('knows a slot of a member by what the leader publishes, also while no member says anything', () => {
    const silent = { ...keys, members: new Map([...keys.members].map(([name, it]) => [name, { ...it, value: null }])) };
    const { extras } = keys.status!.value!;
    const slots = new Map([...keys.status!.value!.slots, ['pg2', 1n]]);
    const status = key({ ...keys.status!.value!, slots, extras: { ...extras!, logical: new Map() } });
    const typeOf = (it: ClusterKeys) => slotRows(it).find(({ slot }) => slot === 'pg2')?.type;
    expect(typeOf({ ...silent, status })).toBe('physical');
    expect(typeOf({ ...silent, status: key({ ...status.value!, extras: null }) })).toBeNull();
  });

  it('prints positions as PostgreSQL does', () => {
    const line = slotLines(slotRows(keys), plain).find((it) => it.includes('waits'));
    expect(line).toBe(
      '| orders | logical | pg2    | not ready | template | 0/1C00000 |      1048576 | waits for a restart                 |',
    );
    expect(toJson(slotRows(keys))).toContain('"position": "0/1C00000"');
  });

  it('says what to do where there are none', () => {
    expect(slotLines(slotRows(noKeys), plain)).toEqual([expect.stringContaining('edit-config')]);
  });

  it('tells the range of WAL that is lost, with its end once that is on record', () => {
    expect(lostLines(keys, plain)).toEqual([
      ' ! gone is lost: changes from 0/1 to an unknown position (it was dropped)',
      '   Run slotkeeper recreate-slot gone, then take a new snapshot for its consumer.',
    ]);
    const gaps = [
      { slot: 'gone', from: 9n, to: 10n, why: 'an earlier loss' },
      { slot: 'gone', from: 1n, to: 0x101n, why: 'it was dropped' },
    ];
    const recorded = { ...keys, slotHistory: key([{ timeline: 3, leader: 'pg1', timestamp: '', slots: [], gaps }]) };
    expect(lostLines(recorded, plain)).toEqual([
      ' ! gone is lost: changes from 0/1 to 0/101 (256 bytes) (it was dropped)',
      '   Run slotkeeper recreate-slot gone, then take a new snapshot for its consumer.',
    ]);
    expect(lostLines(noKeys, plain)).toEqual([]);
  });
});

/** The cluster with template slots on two standbys. */
const withTemplates: ClusterKeys = {
  ...keys,
  members: new Map(
    [
      ['pg2', { shop: 29n * megabyte, crm: 30n * megabyte }] as const,
      ['pg3', { shop: 31n * megabyte }] as const,
      ['pg1', {}] as const,
    ].map(([name, templates]) => {
      const { extras } = aMember('beta');
      return [
        name,
        key(aMember('beta', { extras: { ...extras!, templates: new Map(Object.entries(templates)) } }), {
          session: name,
        }),
      ];
    }),
  ),
};

describe('template slots', () => {
  it('have a line for each standby that has some', () => {
    expect(templateLines(templateRows(withTemplates), plain)).toEqual([
      ' Templates for new slots on pg2: crm at 0/1E00000 (0 bytes behind), shop at 0/1D00000 (1048576 bytes behind)',
      ' Templates for new slots on pg3: shop at 0/1F00000 (0 bytes behind)',
    ]);
  });

  it('have no lag where nobody leads', () => {
    expect(templateLines(templateRows({ ...withTemplates, leader: null }), plain)[1]).toBe(
      ' Templates for new slots on pg3: shop at 0/1F00000',
    );
  });
});

describe('the gate', () => {
  const withGate = (gate: GateReport): ClusterKeys => {
    const status = keys.status!.value!;
    return { ...keys, status: key({ ...status, extras: { ...status.extras!, gate } }) };
  };
  const leftOut = new Map([['pg3', 'no standby streams through it']]);

  it('names what enforces it, who is waited for, and who is left out and why', () => {
    const gate = withGate({ enforcedBy: 'synchronized_standby_slots', slots: ['pg2', 'pg4'], leftOut });
    expect(gateLines(gate, plain)).toEqual([
      ' Gate: enforced by synchronized_standby_slots: consumers wait for pg2, pg4; left out: pg3 (no standby streams through it)',
    ]);
  });

  it('says that it is not enforced, with a red mark where it was asked for', () => {
    expect(gateLines(keys, { ...plain, colour: true })).toEqual([
      ' Gate: not enforced: failover_slots.standby_slot_names is not set, so consumers wait for no standby',
    ]);
    const inVain = gateLines(withGate({ enforcedBy: null, slots: ['pg2'], leftOut }), { ...plain, colour: true });
    expect(inVain.join()).toMatch(/^\u001b\[31m ! \u001b\[0mGate: not enforced: the primary has neither /);
  });

  it('shows nothing that moves a cursor', () => {
    const gate = { enforcedBy: 'pg_failover_slots', slots: [], leftOut: new Map([['pg3', '\u001b[2J']]) } as const;
    expect(gateLines(withGate(gate), plain).join()).toContain('left out: pg3 (\\u001b[2J)');
  });
});

it('--json has all of it', () => {
  const document = JSON.parse(toJson(slotsDocument(withTemplates))) as Record<string, unknown>;
  expect(document).toMatchObject({
    templates: [
      { member: 'pg2', database: 'crm', position: '0/1E00000', lag_bytes: 0 },
      { member: 'pg2', database: 'shop', lag_bytes: 1_048_576 },
      { member: 'pg3', database: 'shop' },
    ],
    gate: { enforced_by: null, waited_for: [], left_out: [] },
    lost: [{ slot: 'gone', from: '0/1', to: null, why: 'it was dropped', at: '1970-01-01T00:00:00.000Z' }],
  });
  expect(document['slots']).toContainEqual(expect.objectContaining({ slot: 'gone', member: 'pg1', verdict: 'lost' }));
});

describe('slots --history', () => {
  const promotion: SlotHistoryEntry = {
    timeline: 4,
    leader: 'pg2',
    timestamp: '2030-01-01T00:00:00Z',
    slots: [
      ...verdicts(
        ['orders', { kind: 'ready' }, 16n],
        ['bills', { kind: 'not_ready', reason: because('feedback was off') }, 32n],
      ).values(),
    ],
    gaps: [
      { slot: 'audit', from: 16n, to: null, why: 'it had not been copied' },
      { slot: 'bills', from: 32n, to: 64n, why: 'feedback was off' },
    ],
  };

  it("shows each slot's position, verdict and gap on the new primary", () => {
    expect(slotHistoryLines([promotion], plain).slice(1, -1)).toEqual([
      '| TL | Timestamp            | New Leader | Slot   | Verdict   | Position | Lost                        | Reason                                   |',
      '+----+----------------------+------------+--------+-----------+----------+-----------------------------+------------------------------------------+',
      '|  4 | 2030-01-01T00:00:00Z | pg2        | audit  | lost      |          | 0/10 to an unknown position | it was not there; it had not been copied |',
      '|  4 | 2030-01-01T00:00:00Z | pg2        | bills  | not ready |     0/20 | 0/20 to 0/40 (32 bytes)     | feedback was off                         |',
      '|  4 | 2030-01-01T00:00:00Z | pg2        | orders | ready     |     0/10 | nothing                     |                                          |',
    ]);
  });

  it('says that there was none', () => {
    expect(slotHistoryLines([], plain)).toEqual(['No promotion has been recorded.']);
  });
});
