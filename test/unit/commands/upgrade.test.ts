import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { holdLead } from '../../../src/commands/upgrade/held-lead.ts';
import type { UpgradeNote } from '../../../src/commands/upgrade/postgres/upgrade-note.ts';
import { transferOperations } from '../../../src/commands/upgrade/upgrade-keys.ts';
import { insteadOfAgent } from '../../../src/commands/upgrade/upgrade-scene.ts';
import { askedMajor, newDataDir } from '../../../src/commands/upgrade/upgrade-words.ts';
import { loadAgentConfig } from '../../../src/config/agent.ts';
import type { ConsulClient } from '../../../src/consul/client.ts';
import { scopeKeys } from '../../../src/consul/keys.ts';
import { ConsulError, type KvEntry } from '../../../src/consul/port.ts';
import { noKeys } from '../../../src/domain/cluster.ts';

const names = scopeKeys('service', 'shop');
const entry = (key: string, value: string, modifyIndex = 1): KvEntry => ({
  ...{ key, value, modifyIndex, createIndex: 1, session: null },
});
const change = { from: 'old', to: 'new', keys: {}, session: 's' };

describe('from one cluster to the other', () => {
  test('Consul has the new one and nothing of the old one, while the leader key is held', () => {
    const entries = [
      entry(names.initialize, 'old', 7),
      entry(names.config, '{}'),
      entry(names.terms, '[]'),
      entry(names.slotHistory, '[]'),
    ];
    expect(transferOperations(names, entries, change)).toEqual([
      { verb: 'check-session', key: names.leader, session: 's' },
      { verb: 'check-index', key: names.initialize, index: 7 },
      { verb: 'delete', key: names.initialize },
      { verb: 'set', key: names.initialize, value: 'new' },
      { verb: 'delete', key: names.terms },
    ]);
  });

  test('and back, with what was said of the old one', () => {
    const back = { ...change, from: 'new', to: 'old', keys: { [names.terms]: '[1]' } };
    const operations = transferOperations(names, [entry(names.initialize, 'new'), entry(names.terms, '[2]')], back);
    expect(operations?.slice(-2)).toEqual([
      { verb: 'delete', key: names.terms },
      { verb: 'set', key: names.terms, value: '[1]' },
    ]);
  });

  test('a request whose answer was lost is not done twice', () => {
    expect(transferOperations(names, [entry(names.initialize, 'new')], change)).toBeNull();
  });

  test('nothing is written over a cluster that somebody else has made', () => {
    expect(() => transferOperations(names, [entry(names.initialize, 'third')], change)).toThrow('third');
    expect(() => transferOperations(names, [], change)).toThrow('none');
  });
});

test('what a killed command asked of Consul may come late: nothing is taken back by what was read before', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const path = join(folder, 'slotkeeper.yml');
  await writeFile(path, 'scope: shop\nname: pg1\nha: manage\nconsul: {}\npostgresql: {data_dir: /old}\n');
  const loaded = await loadAgentConfig(path, {});
  if (!('config' in loaded)) throw new Error('the configuration is wrong');
  const answers: Partial<ConsulClient> = {
    readPrefix: () => Promise.resolve({ index: 1, entries: [entry(names.initialize, 'new')] }),
    transact: () => Promise.resolve({ kind: 'done', entries: [] }),
    registerNode: () => Promise.resolve('denied'),
    createSession: () => Promise.resolve('s'),
    destroySession: () => Promise.resolve(),
  };
  const place = { dataDir: '/old', binDir: '/bin', identifier: 'old' };
  const note: UpgradeNote = { old: place, new: { ...place, identifier: 'new', isOpen: false }, keys: {}, former: null };
  const reading = { names, keys: noKeys, consul: answers as ConsulClient };
  const terminal = { err: () => undefined };
  const begin = (stage: 'broken_off' | 'changed_over') =>
    insteadOfAgent({ config: loaded.config, reading, note, stage }, [], terminal, () => Promise.resolve('worked'));
  await expect(begin('broken_off')).rejects.toThrow('run the same command again');
  expect(await begin('changed_over')).toBe('worked');
});

test('the new data goes beside the old, under a name that says the version', () => {
  expect(newDataDir('/var/lib/postgresql/15/main', 18)).toBe('/var/lib/postgresql/18/main');
  expect(newDataDir('/srv/data/', 18)).toBe('/srv/data-18');
});

test.each(['12', '99', '18.5', 'abc'])('--to %s is told with what is allowed', (text) => {
  expect(() => askedMajor(text)).toThrow(`--to is "${text}"; allowed: 17 or 18`);
  expect(askedMajor('18')).toBe(18);
});

test('while Consul is away the old server may come back: for an hour nobody else can lead', async () => {
  const answer = (value: unknown) => vi.fn().mockResolvedValue(value);
  const answers = {
    readPrefix: answer({ index: 1, entries: [] }),
    transact: answer({ kind: 'done', entries: [] }),
    createSession: answer('s'),
    destroySession: answer(undefined),
  };
  const consul = answers as Partial<ConsulClient> as ConsulClient;
  const lead = await holdLead({ names, consul }, { member: 'pg1', node: null }, { err: () => undefined });
  for (const each of Object.values(answers)) each.mockRejectedValue(new ConsulError('no answer', null));
  const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 50 * 60_000);
  onTestFinished(() => {
    clock.mockRestore();
  });
  expect(await lead.isUnbroken()).toBe(true);
  await lead.release();
});
