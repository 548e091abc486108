import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  restartingUnitOf,
  unitIn,
  unitOfServer,
  untilUnitHasEnded,
  untilUnitHasStarted,
} from '../../../src/postgres/control/server-unit.ts';
import { systemClock } from '../../support/system-clock.ts';

let folder = '';
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'unit-'));
});
afterAll(() => rm(folder, { recursive: true }));

test.each([
  [
    'started when systemd has done with the unit that it ran in',
    untilUnitHasEnded,
    ['active', 'deactivating', 'inactive'],
  ],
  [
    'stopped for a copy when the start job of its unit has ended',
    untilUnitHasStarted,
    ['activating', 'activating', 'active'],
  ],
])('a server is %s', async (_when, until, states) => {
  const systemctl = join(folder, 'systemctl');
  const asked = join(folder, until.name);
  const answers = states.map((state, at) => `${at + 1}) echo ActiveState=${state};;`);
  const script = `#!/bin/sh\necho "$@" >> ${asked}\ncase $(wc -l < ${asked}) in ${answers.join(' ')} esac\n`;
  await writeFile(systemctl, script, { mode: 0o755 });
  await until('postgresql@15-main.service', systemClock, systemctl);
  const lines = (await readFile(asked, 'utf8')).trim().split('\n');
  expect(lines).toEqual(Array<string>(3).fill('show --property=ActiveState postgresql@15-main.service'));
});

test('without systemd nothing is waited for', async () => {
  await untilUnitHasEnded('postgresql.service', systemClock, join(folder, 'missing'));
});

test.each([
  ['0::/system.slice/system-postgresql.slice/postgresql@15-main.service\n', 'postgresql@15-main.service'],
  ['1:name=systemd:/system.slice/postgresql-16.service\n0::/\n', 'postgresql-16.service'],
  ['0::/system.slice/slotkeeper.service\n', null],
  ['', null],
])('%j is in %s', (groups, unit) => expect(unitIn(groups)).toBe(unit));

test('a unit of another name counts only if the postmaster is its main process', async () => {
  const systemctl = join(folder, 'main-pid');
  await writeFile(systemctl, '#!/bin/sh\necho MainPID=42\n', { mode: 0o755 });
  expect(await unitOfServer('42', '0::/system.slice/ledger.service\n', systemctl)).toBe('ledger.service');
  expect(await unitOfServer('43', '0::/system.slice/patroni.service\n', systemctl)).toBeNull();
});

test.each([
  ['on-failure', 42, 'ledger.service'],
  ['no', 42, null],
  ['on-abort', 42, null],
  ['always', 7, null],
])(
  'with Restart=%s and the main process %i, the unit that would start the server again is %s',
  async (restart, main, unit) => {
    const systemctl = join(folder, `restart-${restart}`);
    const script = `#!/bin/sh\ncase $2 in *MainPID) echo MainPID=${main};; *Restart) echo Restart=${restart};; esac\n`;
    await writeFile(systemctl, script, { mode: 0o755 });
    await mkdir(join(folder, '42'), { recursive: true });
    await writeFile(join(folder, '42', 'cgroup'), '0::/system.slice/ledger.service\n');
    expect(await restartingUnitOf(42, folder, systemctl)).toBe(unit);
  },
);
