import { mkdtemp, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { StartFront } from '../../src/report/rest/front-port.ts';
import { copyBuild } from '../support/build-copy.ts';
import { startRest } from '../support/rest.ts';
import { aTurn } from '../support/turns.ts';

test('the health routes answer if the files of the page are missing', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await copyBuild(join(import.meta.dirname, '../../dist/bin.js'), folder);
  await rm(join(folder, 'dist/page'), { recursive: true });
  const built = createRequire(import.meta.url)(join(folder, 'dist/report/rest/front-port.js')) as {
    readonly startFrontThread: StartFront;
  };

  const rest = await startRest({}, built.startFrontThread);
  rest.server.show(aTurn('alpha'));
  expect(await rest.get('/page/main.js')).toMatchObject({ status: 503 });
  expect(await rest.get('/primary')).toMatchObject({ status: 200 });
  await expect
    .poll(() => rest.events.filter(({ kind }) => kind !== 'rest_listening'), { timeout: 30_000 })
    .toMatchObject([{ kind: 'rest_request_failed', message: expect.stringContaining('dist/page') as unknown }]);
});
