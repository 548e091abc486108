import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { carriedSettings, settingsText } from '../../../../../src/commands/upgrade/postgres/carried-settings.ts';
import { keepWaitingForStandbys } from '../../../../../src/commands/upgrade/postgres/new-cluster.ts';
import { stageOf, type UpgradeNote } from '../../../../../src/commands/upgrade/postgres/upgrade-note.ts';
import { dataDirectory } from '../../../../../src/postgres/files/data-directory.ts';

const file = '/data/postgresql.conf';

test('settings come along as files say them, the last one of a name', () => {
  const settings = [
    { name: 'work_mem', value: '4MB', file },
    { name: 'Work_Mem', value: '8MB', file: '/data/conf.d/more.conf' },
    { name: 'max_connections', value: '500', file: '/data/postgresql.auto.conf' },
  ];
  const { main, auto } = carriedSettings(settings, new Set());
  expect(settingsText(main)).toBe("work_mem = '8MB'\n");
  // ALTER SYSTEM counts more than what an agent writes.
  expect(settingsText(auto)).toBe("max_connections = '500'\n");
});

test.each([
  ['a file of the old cluster', 'hba_file'],
  ['where a standby streams from', 'primary_conninfo'],
  ['for whom commits wait, when no standby is there', 'synchronous_standby_names'],
  ['whom consumers wait for', 'synchronized_standby_slots'],
  ['what the new version does not take', 'vacuum_defer_cleanup_age'],
])('%s does not come along', (_what, name) => {
  const { main, auto } = carriedSettings([{ name, value: 'x', file }], new Set(['vacuum_defer_cleanup_age']));
  expect([...main, ...auto]).toEqual([]);
});

test('where they have to, commits wait as they did until the agent is there', async () => {
  const root = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const path = join(root, 'postgresql.auto.conf');
  await writeFile(path, "work_mem = '8MB'\n");
  const before = { name: 'synchronous_standby_names', value: 'beta', file };
  await keepWaitingForStandbys(dataDirectory(root), [before, { ...before, value: 'FIRST 1 ("beta")' }]);
  expect(await readFile(path, 'utf8')).toBe(`work_mem = '8MB'\nsynchronous_standby_names = 'FIRST 1 ("beta")'\n`);
});

test('that writers were kept out is no setting', () => {
  const closed = { name: 'default_transaction_read_only', value: 'on', file: '/data/slotkeeper.closed.conf' };
  expect([...carriedSettings([closed], new Set()).main]).toEqual([]);
});

test('Consul says which cluster counts, whatever an earlier command got done', () => {
  const place = { dataDir: '/old', binDir: '/bin', identifier: 'old' };
  const begun: UpgradeNote = { old: place, new: { ...place, identifier: null, isOpen: false }, keys: {}, former: null };
  const ready: UpgradeNote = { ...begun, new: { ...begun.new, identifier: 'new' } };
  expect(stageOf(null, 'old')).toBe('none');
  expect(stageOf(begun, 'old')).toBe('broken_off');
  expect(stageOf(ready, 'old')).toBe('broken_off');
  expect(stageOf({ ...ready, new: { ...ready.new, isOpen: true } }, 'old')).toBe('turned_back');
  expect(stageOf(ready, 'new')).toBe('changed_over');
  expect(stageOf(begun, null)).toBe('elsewhere');
  expect(stageOf(ready, 'another')).toBe('elsewhere');
});
