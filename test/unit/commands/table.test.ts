import { describe, expect, it } from 'vitest';
import { formatted } from '../../../src/commands/terminal/table-format.ts';
import { noteLines, type Table, tableLines } from '../../../src/commands/terminal/table.ts';

const table: Table = {
  title: 'Cluster: main',
  columns: [
    { name: 'Member', align: 'left' },
    { name: 'TL', align: 'right' },
    { name: 'Reason', align: 'left' },
  ],
  rows: [
    ['pg1', '3', 'waits for the consumer to pass the position'],
    ['pg-long', '12', { text: 'lost', colour: 'red' }],
  ],
};
const plain = { columns: null, colour: false };

describe('a table', () => {
  it('is as wide as its cells where nothing limits it', () => {
    expect(tableLines(table, plain)).toEqual([
      '+ Cluster: main ---------------------------------------------+',
      '| Member  | TL | Reason                                      |',
      '+---------+----+---------------------------------------------+',
      '| pg1     |  3 | waits for the consumer to pass the position |',
      '| pg-long | 12 | lost                                        |',
      '+---------+----+---------------------------------------------+',
    ]);
  });

  it('breaks the words of its last column where the terminal is narrow', () => {
    const lines = tableLines(table, { columns: 42, colour: false });
    expect(lines).toEqual([
      '+ Cluster: main -------------------------+',
      '| Member  | TL | Reason                  |',
      '+---------+----+-------------------------+',
      '| pg1     |  3 | waits for the consumer  |',
      '|         |    | to pass the position    |',
      '| pg-long | 12 | lost                    |',
      '+---------+----+-------------------------+',
    ]);
    expect(lines.every((line) => line.length <= 42)).toBe(true);
  });

  it('breaks every column where that is not enough, names last', () => {
    const wide: Table = {
      title: null,
      columns: [
        { name: 'New Leader', align: 'left' },
        { name: 'Lag in bytes', align: 'right' },
        { name: 'Reason', align: 'left' },
      ],
      rows: [['  + some-member', 12, 'it waits']],
    };
    expect(tableLines(wide, { columns: 40, colour: false })).toEqual([
      '+-----------------+---------+----------+',
      '| New Leader      |  Lag in | Reason   |',
      '|                 |   bytes |          |',
      '+-----------------+---------+----------+',
      '|   + some-member |      12 | it waits |',
      '+-----------------+---------+----------+',
    ]);
  });

  it('has the last column below its rows where there is no room for it', () => {
    const lines = tableLines(
      { ...table, rows: [['a-long-member', '3', 'waits for the consumer to pass']] },
      { columns: 34, colour: false },
    );
    expect(lines).toEqual([
      '+ Cluster: main +----+',
      '| Member        | TL |',
      '+---------------+----+',
      '| a-long-member |  3 |',
      '|   Reason: waits    |',
      '|   for the consumer |',
      '|   to pass          |',
      '+---------------+----+',
    ]);
  });

  it('paints whole cells, and only where colours are shown', () => {
    const cell = tableLines(table, { columns: null, colour: true })[4];
    expect(cell).toContain(`\u001b[31mlost${' '.repeat(39)}\u001b[0m`);
    expect(tableLines(table, plain).join()).not.toContain('\u001b');
  });

  it('shows what others wrote without letting it act on the terminal', () => {
    const hostile = '\u001b[2J\nfake | row\u202e';
    const [, , , row, ...rest] = tableLines({ ...table, rows: [[hostile, '', '']] }, plain);
    expect(row).toContain(String.raw`\u001b[2J\u000afake | row\u202e`);
    expect(rest).toHaveLength(1);
  });

  it('is never wider than the terminal, whatever its title and its number of columns', () => {
    for (let count = 1; count <= 14; count += 1) {
      const columns = Array.from({ length: count }, (_, at) => ({ name: `Column ${at}`, align: 'left' as const }));
      const rows = [columns.map(() => 'some_long_name_of_a_slot'), columns.map(() => '日本語のデータベース')];
      for (let room = 20; room <= 140; room += 10) {
        const lines = tableLines({ title: 'a long title '.repeat(8), columns, rows }, { columns: room, colour: false });
        const widths = lines.map((line) => line.replaceAll(/[^ -~]/g, '..').length);
        expect(Math.max(...widths), `${count} columns in ${room}`).toBeLessThanOrEqual(room);
        expect(lines.join('').match(/語/g)).toHaveLength(count);
      }
    }
  });

  it('has a line for each cell where its columns do not fit', () => {
    const rows = [['a-long-member', '3', '']];
    expect(tableLines({ ...table, rows }, { columns: 14, colour: false })).toEqual([
      'Cluster: main',
      '--------------',
      'Member:',
      '  a-long-membe',
      '  r',
      'TL: 3',
      '--------------',
    ]);
  });

  it('cuts a word that is longer than the column', () => {
    const rows = [['a', '1', 'x'.repeat(50)]];
    const lines = tableLines({ ...table, rows }, { columns: 40, colour: false });
    expect(lines.every((line) => line.length <= 40)).toBe(true);
    expect(lines.join('').replaceAll(/[^x]/g, '')).toHaveLength(50);
  });
});

describe('a table for programs', () => {
  const forPrograms: Table = {
    ...table,
    rows: [
      ['pg1', 3, { text: 'nofailover: true', value: { nofailover: true } }],
      ['pg\t2', '', ''],
    ],
  };

  it('has numbers, and no empty cells, in JSON and YAML', () => {
    expect(JSON.parse(formatted(forPrograms, 'json', plain).join(''))).toEqual([
      { Member: 'pg1', TL: 3, Reason: { nofailover: true } },
      { Member: 'pg\t2' },
    ]);
    expect(formatted(forPrograms, 'yaml', plain)[0]).toContain(
      '- Member: pg1\n  TL: 3\n  Reason:\n    nofailover: true',
    );
  });

  it('has a line for each row, and a tab between cells only, in TSV', () => {
    expect(formatted(forPrograms, 'tsv', plain)).toEqual([
      'Member\tTL\tReason',
      'pg1\t3\tnofailover: true',
      String.raw`pg\u0009` + '2\t\t',
    ]);
  });
});

describe('a note', () => {
  it('is broken where the terminal ends, below where its text begins', () => {
    expect(noteLines(' ! ', 'node2: slot orders is not ready', { columns: 30, colour: false })).toEqual([
      ' ! node2: slot orders is not',
      '   ready',
    ]);
  });
});
