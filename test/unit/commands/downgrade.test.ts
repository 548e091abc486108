import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Finding } from '../../../src/commands/doctor/checkup.ts';
import { releases } from '../../../src/commands/doctor/downgrade/recorded.ts';
import { clusterSettingFindings, filePlaceFindings } from '../../../src/commands/doctor/downgrade/settings.ts';
import { fileFindings, keyFindings, stateFindings } from '../../../src/commands/doctor/downgrade/stored.ts';
import { decodeAgentConfig } from '../../../src/config/agent.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { decodeKeys } from '../../../src/consul/codec.ts';
import { scopeKeys } from '../../../src/consul/keys.ts';
import type { KvEntry } from '../../../src/consul/port.ts';

const [first, second] = ['0.1.0', '0.2.0'].map((version) => releases.findLast((it) => it.version === version)!);
const names = scopeKeys('service', 'shop');
const lines = (findings: readonly Finding[]) => findings.map(({ state, found }) => `${state}: ${found}`);
const entriesOf = (keys: Readonly<Record<string, object>>) =>
  Object.entries(keys).map(
    ([name, value]) =>
      ({ key: names.prefix + name, value: JSON.stringify(value), session: null, modifyIndex: 1 }) as KvEntry,
  );

test('a setting that the release refuses is an error, and one that it ignores is a warning', () => {
  const text = JSON.stringify({
    synchronous_mode: 'quorum',
    failover_slots: { removal_grace: 600 },
    failover_timeout: 20,
    slots: { orders: { database: 'shop', plugin: 'pgoutput', publications: ['all'] } },
  });
  expect(clusterSettingFindings(first!, 'manage', text).map(({ state, fix }) => [state, fix])).toEqual([
    ['error', '`slotkeeper edit-config`'],
    ['error', expect.stringContaining('failover_slots.removal_grace=null')],
    ['warning', null],
    ['warning', null],
  ]);
  expect(lines(clusterSettingFindings(second!, 'manage', text))).toEqual([
    'warning: 0.2.0 ignores slots.orders.publications',
  ]);
});

test('a section that is not an object is an error', () => {
  expect(lines(clusterSettingFindings(first!, 'manage', '{"postgresql": true}'))).toEqual([
    'error: 0.1.0 may refuse the whole configuration because of postgresql',
  ]);
});

test('slot keys and newer formats are named', () => {
  const entries = entriesOf({
    'config/slots/orders': {},
    status: { slotkeeper: { format_version: 2 } },
    roster: { format_version: 2 },
    'slotkeeper/config_status': {},
  });
  expect(lines(keyFindings(second!, names, entries))).toEqual([
    'error: 0.2.0 does not read config/slots/orders, so that slot would no longer be declared',
    'warning: status has format version 2, which 0.2.0 does not read',
    'error: roster has format version 2, which 0.2.0 does not read',
    'ok: 0.2.0 ignores slotkeeper/config_status',
  ]);
});

test('quorum commit and respelled names matter only for 0.1.0', () => {
  const entries = entriesOf({ sync: { leader: 'a', sync_standby: 'b,c', quorum: 1 }, 'members/db:1': {} });
  const { keys } = decodeKeys(names, { index: 1, entries }, decodeDynamicConfig);
  expect(stateFindings(first!, 'a__b', keys).map(({ subject }) => subject)).toEqual([
    'quorum commit',
    'slots',
    'Consul service',
  ]);
  expect(stateFindings(second!, 'a__b', keys)).toEqual([]);
});

test('unfinished work that the release does not know is an error, and so is a directory of settings', async () => {
  const root = await mkdtemp(join(tmpdir(), 'slotkeeper-downgrade-'));
  onTestFinished(() => rm(root, { recursive: true }));
  for (const name of ['slotkeeper.pinned-copy', 'slotkeeper.drills.json']) await writeFile(join(root, name), '{}');
  const loaded = decodeAgentConfig(`{scope: shop, name: alpha, consul: {}, postgresql: {data_dir: "${root}"}}`, {});
  if (!('config' in loaded)) throw new Error('the file is invalid');
  expect(lines(await fileFindings(first!, loaded.config))).toEqual([
    expect.stringMatching(/^error: .*slotkeeper\.pinned-copy/),
    'ok: 0.1.0 ignores slotkeeper.drills.json',
  ]);
  expect(lines(await fileFindings(second!, loaded.config))).toEqual(['ok: 0.2.0 ignores slotkeeper.drills.json']);
  expect(lines(filePlaceFindings(first!, 'alpha', root, {}))).toEqual(['error: 0.1.0 does not read a directory']);
  expect(filePlaceFindings(second!, 'alpha', root, {})).toEqual([]);
});
