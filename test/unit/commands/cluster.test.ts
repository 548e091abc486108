import { describe, expect, it } from 'vitest';
import { summarize } from '../../../src/commands/status/cluster-summary.ts';
import { historyTable } from '../../../src/commands/status/history.ts';
import { listLines } from '../../../src/commands/status/list.ts';
import { tableLines } from '../../../src/commands/terminal/table.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { noKeys } from '../../../src/domain/cluster.ts';
import { key, keys, member, plain } from './some-cluster.ts';

describe('list', () => {
  it("looks like patronictl's, with the slots and what is wrong", () => {
    expect(listLines(summarize('main', keys, []), plain)).toEqual([
      '+ Cluster: main (7123) -------+-----------+----+-----------+------------------------------+',
      '| Member | Host     | Role    | State     | TL | Lag in MB | Slots                        |',
      '+--------+----------+---------+-----------+----+-----------+------------------------------+',
      '| pg1    | 10.0.0.1 | Leader  | running   |  3 |           | 1 lost                       |',
      '| pg2    | 10.0.0.2 | Replica | streaming |  3 |        12 | 1 lost, 1 not ready, 1 ready |',
      '| pg3    |          | Replica | unknown   |    |   unknown |                              |',
      '+--------+----------+---------+-----------+----+-----------+------------------------------+',
      ' Maintenance mode: on',
      expect.stringMatching(/^ CRITICAL: gone: its consumer cannot .* If the primary \(pg1\) died now/),
      ' ! gone: its consumer cannot get the changes since 0/1 (it was dropped)',
      ' ! service/main/members/pg3 is not JSON',
      ' ! pg2: 1 of 2 slots ready; orders: not ready (waits for a restart)',
      ' ! declared but not created on the primary: orders',
      ' ! pg1: no slotkeeper agent: another tool wrote its key',
      ' ! pg2: no slotkeeper agent: another tool wrote its key',
    ]);
  });

  it('shows ports where they tell something', () => {
    const other = new Map([...keys.members, ['pg2', key(member({ connUrl: 'postgres://10.0.0.1:5433/postgres' }))]]);
    const lines = listLines(summarize('main', { ...keys, members: other }, []), plain).join('\n');
    expect(lines).toContain('10.0.0.1:5432');
    expect(lines).toContain('10.0.0.1:5433');
  });

  it('shows where members are as soon as one of them says it', () => {
    const other = new Map([...keys.members, ['pg2', key(member({ site: 'dc1' }))]]);
    const lines = listLines(summarize('main', { ...keys, members: other }, []), plain);
    expect([lines[1]?.slice(0, 17), lines[3]?.slice(0, 17), lines[4]?.slice(0, 17)]).toEqual([
      '| Site | Member |',
      '|      | pg1    |',
      '| dc1  | pg2    |',
    ]);
  });

  it('tells what is wrong with the configuration, one by one', () => {
    const { problems } = decodeDynamicConfig('{"ttl": "x", "pause": "x"}');
    const lines = listLines(summarize('main', keys, problems), plain);
    expect(lines.filter((line) => line.startsWith(' ! cluster configuration: '))).toHaveLength(2);
  });

  it('tells that nobody leads, and that two think they do', () => {
    const two = new Map([
      ['a', { ...key(member({ role: 'primary' })), session: 'a' }],
      ['b', { ...key(member({ role: 'primary' })), session: 'b' }],
    ]);
    expect(summarize('main', { ...keys, members: two, leader: null }, []).problems).toEqual([
      'more than one member reports a running primary: a, b',
      'no member holds the leader lock',
      'gone: its consumer cannot get the changes since 0/1 (it was dropped)',
      'a: no slotkeeper agent: another tool wrote its key',
      'b: no slotkeeper agent: another tool wrote its key',
    ]);
  });

  it('shows an empty scope', () => {
    expect(listLines(summarize('main', noKeys, []), plain)[0]).toContain('Cluster: main (uninitialized)');
  });

  it("has Patroni's field names in JSON", () => {
    const [leader, standby] = summarize('main', keys, []).members;
    expect(leader).not.toHaveProperty('lag');
    expect(standby).toMatchObject({
      name: 'pg2',
      role: 'replica',
      host: '10.0.0.2',
      port: 5432,
      timeline: 3,
      lag: 12_582_912,
      slots: { ready: 1, not_ready: 1 },
    });
  });
});

describe('history', () => {
  it("has Patroni's columns", () => {
    const entry = { timeline: 1, lsn: 50_331_744n, reason: 'no recovery target specified' };
    expect(
      tableLines(
        historyTable([
          { ...entry, timestamp: '2030-01-01T00:00:00+00:00', newLeader: 'pg2' },
          { ...entry, timeline: 2, timestamp: null, newLeader: null },
        ]),
        plain,
      ),
    ).toEqual([
      '+----+----------+------------------------------+---------------------------+------------+',
      '| TL |      LSN | Reason                       | Timestamp                 | New Leader |',
      '+----+----------+------------------------------+---------------------------+------------+',
      '|  1 | 50331744 | no recovery target specified | 2030-01-01T00:00:00+00:00 | pg2        |',
      '|  2 | 50331744 | no recovery target specified |                           |            |',
      '+----+----------+------------------------------+---------------------------+------------+',
    ]);
  });
});
