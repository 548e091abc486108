import { describe, test } from 'vitest';
import { expectPasses, labForTest } from '../../../support/network/expectations.ts';
import type { LabOptions } from '../../../support/network/options.ts';
import { scenarios } from '../../../support/network/scenarios.ts';

const all = Object.keys(scenarios);
const variants: readonly (readonly [title: string, options: Partial<LabOptions>, names: readonly string[]])[] = [
  ['colocated', { layout: 'colocated' }, all],
  ['apart and synchronous', { layout: 'apart', synchronous: true, major: 15 }, all],
  ['secure', { secure: true }, ['switchover', 'power-off', 'cut-consul']],
  ['failsafe', { failsafe: true }, ['cut-consul', 'consul-leader-off', 'isolate']],
  [
    'documented recipes',
    { consumers: ['stream', 'recipe', 'haproxy', 'psycopg2', 'debezium'] },
    ['switchover', 'power-off'],
  ],
];

describe.for(variants)('%s', ([, options, names]) => {
  test.for(names)('%s', async (name) => {
    await expectPasses(await labForTest(options), name);
  });
});
