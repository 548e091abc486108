import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { plan } from '../../../src/agent/plan/plan.ts';
import { localFindings } from '../../../src/commands/doctor/checkup.ts';
import { dataFindings } from '../../../src/commands/doctor/data-checkup.ts';
import { strayFindings } from '../../../src/commands/doctor/restart-checkup.ts';
import { defaultConfig } from '../../../src/domain/default-config.ts';
import { aManagedSelf, leadConfig, managed } from '../../support/lead.ts';
import { aConfig, withSettings } from '../../support/situations.ts';
import { aStandbyLook, aView } from '../../support/turns.ts';

let folder: string;
beforeEach(async () => void (folder = await mkdtemp(join(tmpdir(), 'slotkeeper-'))));
afterEach(() => rm(folder, { recursive: true }));

test("names another cluster's data although its server is not running", async () => {
  await mkdir(join(folder, 'global'));
  await writeFile(join(folder, 'global', 'pg_control'), Buffer.from(new BigUint64Array([42n]).buffer));
  const view = aView('beta');
  expect(await dataFindings({ ...view, local: { ...view.local, look: null } }, folder)).toMatchObject([
    { subject: 'system_identifier', state: 'error', found: expect.stringContaining('identifier is 42,') as string },
  ]);
});

test("names what overrides the cluster's parameters, without their values", async () => {
  const altered = ["shared_buffers = '32MB'", "wal_keep_size = '9GB'", "jit = 'off'", "search_path = 'a'"];
  await writeFile(join(folder, 'postgresql.auto.conf'), altered.join('\n'));
  const parameters = { shared_buffers: '64MB', work_mem: '8MB', wal_keep_size: '1GB', jit: 'off' };
  const view = managed('alpha', {
    config: leadConfig({ postgresql: { ...defaultConfig.lead.postgresql, parameters } }),
    self: { managed: { ...aManagedSelf(), parameters: { work_mem: '4MB' } } },
  });
  expect((await dataFindings(view, folder)).map(({ state, found }) => `${state}: ${found}`)).toEqual([
    "warning: ALTER SYSTEM overrides the cluster's shared_buffers",
    "ok: the agent's file overrides the cluster's work_mem",
  ]);
});

test.each([
  ['systemctl stop postgresql@16-crm', '0::/system.slice/slotkeeper.service', 1],
  ['sudo /bin/systemctl stop pg.service', '0::/user.slice/session-1.scope', 1],
  ['systemctl stop postgresql@16-crm', '0::/system.slice/system-postgresql.slice/postgresql@16-crm.service', 0],
  ['systemctl stop postgresql@16-crm', '', 0],
  ['pg_autoctl stop', '0::/system.slice/pgautofailover.service', 0],
  ["/bin/sh -c systemctl stop 'postgresql@17-main'", '0::/user.slice', 1],
])('`%s` for a server in "%s" has %i warnings', (stop, groups, count) => {
  expect(strayFindings('alpha', stop.split(' '), groups, { dataDir: '/data/pg', binDir: null })).toHaveLength(count);
});

test('warns when no slot is free, and the agent reports a physical slot without room', () => {
  const full = withSettings('beta', { maxReplicationSlots: aStandbyLook().slots.length });
  const limit = localFindings({ view: full, plan: { ...plan(full), problems: [] } });
  expect(limit.find(({ subject }) => subject === 'max_replication_slots')?.state).toBe('warning');
  const config = aConfig({ slots: new Map([['backup', { type: 'physical' }]]) });
  const roomy = withSettings('beta', { maxReplicationSlots: aStandbyLook().slots.length + 1 });
  const codes = (view: typeof full) => plan(view).problems.map(({ code }) => code);
  expect(codes(full)).not.toContain('max_replication_slots');
  expect(codes({ ...full, config })).toContain('max_replication_slots');
  expect(codes({ ...roomy, config })).not.toContain('max_replication_slots');
});
