import { cp, mkdtemp, rm, symlink } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { StartFront } from '../../src/report/rest/front-port.ts';
import { startRest } from '../support/rest.ts';
import { aTurn } from '../support/turns.ts';

const root = join(import.meta.dirname, '../..');

test.each(['page', 'report/page/charts.js'])('the health routes answer if dist/%s is missing', async (missing) => {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const name of ['dist', 'package.json']) await cp(join(root, name), join(folder, name), { recursive: true });
  await symlink(join(root, 'node_modules'), join(folder, 'node_modules'));
  await rm(join(folder, 'dist', missing), { recursive: true });
  const built = createRequire(import.meta.url)(join(folder, 'dist/report/rest/front-port.js')) as {
    readonly startFrontThread: StartFront;
  };

  const rest = await startRest({}, built.startFrontThread);
  rest.server.show(aTurn('alpha'));
  expect(await rest.get('/page/main.js')).toMatchObject({ status: 503 });
  expect(await rest.get('/primary')).toMatchObject({ status: 200 });
  await expect
    .poll(() => rest.events.filter(({ kind }) => kind !== 'rest_listening'), { timeout: 30_000 })
    .toMatchObject([{ kind: 'rest_request_failed', message: expect.stringContaining(missing) as unknown }]);
});
