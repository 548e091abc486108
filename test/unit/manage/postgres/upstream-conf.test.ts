import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { oneAtATime } from '../../../../src/base/one-at-a-time.ts';
import { storedFiles } from '../../../../src/domain/stored-files.ts';
import { refreshUpstream, writeUpstream } from '../../../../src/manage/postgres/conf/upstream-conf.ts';
import { readSsl } from '../../../../src/postgres/connection/ssl-options.ts';
import type { ManagedContext } from '../../../../src/postgres/control/managed-context.ts';
import { placeOf } from '../../../../src/postgres/files/place.ts';
import { emptyServerPlan, managed } from '../../../support/lead.ts';
import { actionsOf } from '../../../support/situations.ts';
import { nowMs } from '../../../support/turns.ts';

const major = 17;
const delayed = { recovery_min_apply_delay: '1h' };
const streaming = { ...emptyServerPlan, upstream: { member: 'alpha', host: 'alpha', port: 5432, slot: 'beta' } };

let dataDir: string;
beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'upstream-'));
});
afterEach(() => rm(dataDir, { recursive: true, force: true }));

function workWith(recoveryConf: Readonly<Record<string, string>>): ManagedContext {
  const settings = {
    member: 'beta',
    address: { database: 'postgres' },
    credentials: { user: 'postgres', password: null, passfile: null, ssl: readSsl(() => null) },
    replication: null,
    rewind: null,
    recoveryConf,
  };
  const place = placeOf({ dataDir, configDir: null, pgpass: null });
  return { settings, place, user: null, alone: oneAtATime() } as unknown as ManagedContext;
}

const written = (): Promise<string> => readFile(join(dataDir, storedFiles.upstream.name), 'utf8');

test('a setting that is removed from recovery_conf is removed on a standby that streams', async () => {
  await writeUpstream(workWith(delayed), streaming, major);
  expect(await refreshUpstream(workWith({}), streaming, major)).toBe(true);
  expect(await written()).not.toContain('recovery_min_apply_delay');
});

test('it is also removed on a standby with the tag nostream, when the agent’s file is reloaded', async () => {
  const view = managed('beta');
  const [action] = actionsOf(
    {
      ...view,
      self: { ...view.self, tags: { ...view.self.tags, nostream: true } },
      memory: { ...view.memory, requests: { ...view.memory.requests, reload: { sinceMs: nowMs } } },
    },
    'configure_server',
  );
  const { plan } = action!;
  expect(plan.upstream).toBeNull();
  await writeUpstream(workWith(delayed), plan, major);
  expect(await refreshUpstream(workWith(delayed), plan, major)).toBe(false);
  expect(await refreshUpstream(workWith({}), plan, major)).toBe(true);
  expect(await written()).not.toContain('recovery_min_apply_delay');
});

test('an unknown upstream does not end a stream', async () => {
  await writeUpstream(workWith(delayed), streaming, major);
  expect(await refreshUpstream(workWith({}), emptyServerPlan, major)).toBe(false);
  expect(await written()).toContain('alpha');
});

/** The files after a takeover has replaced Patroni's `postgresql.conf`, which had the recovery settings. */
async function takeOver(role: 'primary' | 'standby'): Promise<void> {
  await writeFile(join(dataDir, storedFiles.upstream.name), '');
  if (role === 'standby') await writeFile(join(dataDir, 'standby.signal'), '');
}

test('an unknown upstream does not override a primary_conninfo in another file', async () => {
  await takeOver('standby');
  await refreshUpstream(workWith(delayed), emptyServerPlan, major);
  expect(await written()).not.toContain('primary_');
});

test.each([
  ['has no stream', emptyServerPlan],
  ['has yet to follow its upstream', streaming],
])('a standby that is taken over and %s keeps its recovery_conf', async (_what, plan) => {
  await takeOver('standby');
  const work = workWith({ restore_command: 'cp /archive/%f %p' });
  expect(await refreshUpstream(work, plan, major)).toBe(true);
  expect(await written()).toContain("restore_command = 'cp /archive/%f %p'");
  expect(await written()).not.toContain('primary_');
  expect(await refreshUpstream(work, plan, major)).toBe(false);
  expect(await refreshUpstream(workWith({}), plan, major)).toBe(true);
  expect(await written()).not.toContain('restore_command');
});

test('a primary that is taken over gets no recovery_conf', async () => {
  await takeOver('primary');
  expect(await refreshUpstream(workWith(delayed), emptyServerPlan, major)).toBe(false);
  expect(await written()).toBe('');
});

test('the recovery.conf that Patroni wrote before PostgreSQL 12 stays as it is', async () => {
  const text = "standby_mode = 'on'\n";
  await writeFile(join(dataDir, 'recovery.conf'), text);
  expect(await refreshUpstream(workWith(delayed), emptyServerPlan, 11)).toBe(false);
  expect(await readFile(join(dataDir, 'recovery.conf'), 'utf8')).toBe(text);
});
