import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { truthOf } from '../../../src/base/truth.ts';
import { generatedConfig, type GeneratedConfig } from '../../support/patroni/generated-configs.ts';
import { readWithBoth, type Meaning, type Readings } from '../../support/patroni/meaning.ts';

// SLOTKEEPER_SEED=n generates other configurations.
const seed = Number(process.env['SLOTKEEPER_SEED'] ?? 1);
const count = 400;

/** Patroni keeps smaller values as they are, and slotkeeper raises them. */
const least: Readonly<Record<string, number>> = {
  synchronous_node_count: 1,
  maximum_lag_on_failover: 0,
  primary_start_timeout: 0,
  member_slots_ttl: 0,
};

/** One entry for each setting. PostgreSQL reads `True` as `on`, and `1.0` as `1`. */
function entriesOf({ parameters, ...others }: Meaning): ReadonlyMap<string, unknown> {
  const valueOf = (text: string): unknown => (/^-?\d+(?:\.0)?$/.test(text) ? text.replace('.0', '') : text);
  const settings = Object.entries(parameters)
    // Always `logical` here: see docs/differences-from-patroni.md.
    .filter(([name]) => name !== 'wal_level')
    .map(([name, text]) => [`parameters.${name}`, truthOf(text) ?? valueOf(text)] as const);
  const bounded = Object.entries(others).map(
    ([name, value]) => [name, typeof value === 'number' ? Math.max(value, least[name] ?? -Infinity) : value] as const,
  );
  return new Map([...bounded, ...settings]);
}

function differences(patroni: Meaning, other: Meaning, who: string): readonly string[] {
  const [expected, found] = [entriesOf(patroni), entriesOf(other)];
  return [...new Set([...expected.keys(), ...found.keys()])]
    .filter((name) => !isDeepStrictEqual(expected.get(name), found.get(name)))
    .map(
      (name) => `${name}: ${JSON.stringify(expected.get(name))} in Patroni, ${JSON.stringify(found.get(name))} ${who}`,
    );
}

function faultsOf({ doubtful }: GeneratedConfig, { ours, original, stored }: Readings): readonly string[] {
  if ('refused' in original) return doubtful === null ? [`Patroni refuses it: ${original.refused}`] : [];
  if ('refused' in ours)
    return doubtful !== null && ours.refused.includes(doubtful) ? [] : [`refused: ${ours.refused}`];
  if (stored === null || 'refused' in stored) return ['Patroni refuses what slotkeeper stores'];
  return [
    ...differences(original.meaning, ours.meaning, 'in slotkeeper'),
    ...differences(original.meaning, stored.meaning, 'after slotkeeper has stored it'),
  ];
}

test(`what Patroni accepts means the same in slotkeeper, or is refused by name (seed ${seed})`, async () => {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const configs = await fc.sample<GeneratedConfig>(generatedConfig, { seed, numRuns: count, plugins: [fc.unbiased()] });
  const readings = await readWithBoth(configs, folder);

  const failures = configs
    .map((config, index) => ({ faults: faultsOf(config, readings[index]!), ...config }))
    .filter(({ faults }) => faults.length > 0);
  expect(failures.slice(0, 3), [...new Set(failures.flatMap(({ faults }) => faults))].join('\n')).toEqual([]);
  const compared = readings.filter(({ ours, original }) => 'meaning' in ours && 'meaning' in original);
  expect(compared.length).toBeGreaterThan(count / 2);
});
