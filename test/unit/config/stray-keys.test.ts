import { expect, test } from 'vitest';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { textOf } from '../../../src/domain/hints/hint.ts';

const slot = { database: 'shop', plugin: 'pgoutput' };
const decoded = (document: object) => decodeDynamicConfig(JSON.stringify(document), 'manage');

test.each([{ owner: 'payments' }, { use_pg_rewind: true }, { postgresql: { comment: 'x' } }])(
  '%j is harmless',
  (document) => {
    expect(decoded(document)).toMatchObject({ isHarmless: true });
  },
);

test.each([
  { synchronous_mode: false, synchronous_mod: true },
  { synchronous_nodes_count: 2 },
  { maximum_lag_on_failovr: 0 },
])('the misspelling in %j is not harmless', (document) => {
  expect(decoded(document).isHarmless).toBe(false);
});

test.each([
  { slots: { a: slot }, slot: { b: slot } },
  { slots: { a: slot }, billing: slot },
  { postgresql: { slots: { b: slot } } },
])('the slot that %j declares in vain is an error, whose hint does not delete it', (document) => {
  const { config, isHarmless, issues, problems } = decoded(document);
  expect(config).not.toBeNull();
  expect(isHarmless).toBe(false);
  expect(issues).toContainEqual(expect.objectContaining({ severity: 'error' }));
  expect(problems.map(({ fix }) => textOf(fix)).join()).not.toContain('=null');
});
