import { mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { dataDirectory } from '../../../../src/postgres/files/data-directory.ts';
import type { CatalogAccess } from '../../../../src/slots/postgres/look/catalog-watch.ts';
import { watchPromotion } from '../../../../src/slots/postgres/look/promotion-watch.ts';
import { systemClock } from '../../../support/system-clock.ts';
import { aStandbyLook } from '../../../support/turns.ts';

test("a link to a volume that only the server's container has is no obstacle to the promotion", async () => {
  const root = await mkdtemp(join(tmpdir(), 'slotkeeper-hidden-'));
  onTestFinished(() => rm(root, { recursive: true }));
  await mkdir(join(root, 'pg_wal'));
  const access = { ask: () => Promise.resolve(new Map()) } as unknown as CatalogAccess;
  const pace = { clock: systemClock, awaitedMs: 5_000 };
  const check = () => watchPromotion(dataDirectory(root), access, pace, new AbortController().signal)(aStandbyLook());
  expect((await check()).result?.promotionObstacles).toContainEqual({ kind: 'missing', path: 'base' });
  await symlink(join(root, 'elsewhere'), join(root, 'base'));
  expect(await check()).toMatchObject({ result: null, unmade: [{ cause: 'not_possible' }] });
});
