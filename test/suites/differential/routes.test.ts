import { test } from 'vitest';
import { type Route, expectSameOutput } from '../../support/differential/routes.ts';
import { oneInCi } from '../../support/extent.ts';

/**
 * The routes that need this suite most. The cluster suite has failovers with file copies, templates, a returning primary and a
 * second site. long/matrix.test.ts has all routes and versions, each with a drill.
 */
const routes: readonly [Route, number, number][] = [
  ['foreign copy', 18, 2],
  ['native', 18, 4],
  ['restore', 18, 5],
  ['clone', 15, 6],
];

// CI has PostgreSQL's own copies in cluster/failovers, and restores and clones in the suite integration.
test.each(oneInCi('first', routes))(
  '%s on PostgreSQL %i, seed %i: a ready copy decodes like the original',
  (route, major, seed) => expectSameOutput(route, major, seed, { drills: route === 'native' }),
);
