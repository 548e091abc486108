import { expect, test } from 'vitest';
import { citationsIn, isNamedIn, rulesIn, titlesIn } from '../../support/spec.ts';

test('a rule has its number, its text and its tests', () => {
  const markdown = [
    '| number | rule         | tests                       |',
    '| ------ | ------------ | --------------------------- |',
    '| S3.10  | Nothing new. | [one][a/b]; [two: 2][gone]  |',
    '| N1     | Nobody knows. |',
    '',
    '[a/b]: ../../test/unit/b.test.ts',
  ].join('\n');
  expect(rulesIn('src/slots/SPEC.md', markdown)).toEqual([
    {
      number: 'S3.10',
      text: 'Nothing new.',
      tests: [
        { title: 'one', file: 'test/unit/b.test.ts' },
        { title: 'two: 2', file: '' },
      ],
    },
    { number: 'N1', text: 'Nobody knows.', tests: [] },
  ]);
});

test.each([
  ['/** Whether it is ours (S4: only such a slot is ever dropped). */', ['S4']],
  ['// It never goes back (S1, S3.10).', ['S1', 'S3.10']],
  ['/** The rules of slots (S1 to S7), checked */', ['S1', 'S7']],
  ["test('L1, L7: a server may write', () => {", ['L1', 'L7']],
  [' * S4: copies that nobody follows', ['S4']],
  ["  | 'S9'", ['S9']],
  ['- S8: Any other slot would not do.', ['S8']],
])('%s cites rules', (text, cited) => expect(citationsIn(text)).toEqual(cited));

test.each([
  '/** As it was reported (case C12). */',
  ' *     logged at:   L1     L2     L3',
  "['half a percent sign', 'GET /%E0%A4%A HTTP/1.1']",
  "const node = 'N1';",
])('%s cites none', (text) => expect(citationsIn(text)).toEqual([]));

const tests = `
  // test('in a comment', () => {});
  const cases = [['a row', 1], ['another row', 2]] ;
  describe.each([15, 17])('slots on PostgreSQL %i', () => {
    test.each(cases)('%s', () => expect('a value').toBe(1));
    testWhere(true)(\`is made \${often} times\`, () => {});
    test('is made', () => {});
  });`;

test('a test is named by its title, by a part of it that no other has, or by its row', () => {
  const titles = titlesIn('x.test.ts', tests);
  expect([...titles]).toEqual([
    'slots on PostgreSQL %i',
    '%s',
    'a row',
    'another row',
    'is made ${often} times',
    'is made',
  ]);
  for (const title of ['slots on PostgreSQL', 'another', 'a row', 'is made'])
    expect(isNamedIn(titles, title)).toBe(true);
  for (const title of ['in a comment', 'a value', 'row', 'made']) expect(isNamedIn(titles, title)).toBe(false);
});

test('a scene of the simulator is named by its property', () => {
  expect([...titlesIn('scenes.ts', 'export const scenes = { leaderFrozen: { lastsMs: 1 } };')]).toEqual([
    'leaderFrozen',
  ]);
});
