import process from 'node:process';
import { test } from 'vitest';
import { type Route, expectSameOutput, routes } from '../../../support/differential/routes.ts';

const named = process.env['SLOTKEEPER_TEST_SEEDS'];
if (named !== undefined && !/^\d+(,\d+)*$/.test(named))
  throw new Error(`SLOTKEEPER_TEST_SEEDS is ${JSON.stringify(named)}; expected whole numbers, as in 7,8`);

const matrix = [15, 16, 17, 18].flatMap((major) =>
  (Object.keys(routes) as Route[]).flatMap((route, index) => {
    const seeds = named?.split(',').map(Number) ?? [100 * major + index];
    return major < routes[route].since ? [] : seeds.map((seed): [Route, number, number] => [route, major, seed]);
  }),
);

test.each(matrix)(
  '%s on PostgreSQL %i, seed %i: the promoted copy decodes as the verdict and the drill predict',
  { timeout: 900_000 },
  (route, major, seed) => expectSameOutput(route, major, seed, { drills: true }),
);
