import { expect, test } from 'vitest';
import { acceptedSettings } from '../../../../src/manage/postgres/conf/accepted-settings.ts';

type Settings = Readonly<Record<string, string>>;
const known = ['synchronous_commit', 'work_mem', 'port'];
const accepts = (settings: ReadonlyMap<string, string>): Promise<boolean> =>
  Promise.resolve([...settings].every(([name, value]) => known.includes(name) && value !== 'bad'));

test.each<[string, Settings, Settings, Settings]>([
  [
    'an invalid value keeps the former one',
    { work_mem: '1', port: '1' },
    { work_mem: 'bad', port: '2' },
    { work_mem: '1', port: '2' },
  ],
  ['a removal is applied beside an error', { work_mem: '1' }, { port: 'bad' }, {}],
  [
    'a misspelled name removes nothing',
    { synchronous_commit: 'on' },
    { synchronous_comit: 'on' },
    { synchronous_commit: 'on' },
  ],
  [
    'an invalid former value affects no other',
    { work_mem: 'bad', port: '1' },
    { work_mem: 'bad', port: 'bad' },
    { port: '1' },
  ],
])('%s', async (_title, former, wanted, expected) => {
  const { settings } = await acceptedSettings(
    new Map(Object.entries(former)),
    new Map(Object.entries(wanted)),
    accepts,
  );
  expect(Object.fromEntries(settings)).toEqual(expected);
});
