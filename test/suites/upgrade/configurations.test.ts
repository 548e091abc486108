// Today's configuration readers against those of every release. No server is started.

import { beforeAll, describe, expect, test } from 'vitest';
import { releases as recorded } from '../../../src/commands/doctor/downgrade/recorded.ts';
import type { Release } from '../../../src/commands/doctor/downgrade/release.ts';
import { clusterSettingFindings, fileSettingFindings } from '../../../src/commands/doctor/downgrade/settings.ts';
import { decodeAgentConfig } from '../../../src/config/agent.ts';
import { decodeDynamicConfig, onlyForLeading } from '../../../src/config/dynamic.ts';
import { isMap } from '../../../src/config/field.ts';
import { storedFiles } from '../../../src/domain/stored-files.ts';
import { extent } from '../../support/extent.ts';
import { recordedConfigurations } from '../../support/released/configurations.ts';
import {
  type Input,
  isAccepted,
  type Readers,
  readersOf,
  type Reading,
  readWith,
  withCheckout,
} from '../../support/released/readers.ts';
import { earlierReleases, recordingOf, releases } from '../../support/released/recording.ts';
import { factsOf } from '../../support/released/release-facts.ts';
import { variant, variants } from '../../support/released/variants.ts';

/** Reads each input once. */
function remembering(readers: Readers): (input: Input) => Reading {
  const readings = new Map<Input, Reading>();
  return (input) => readings.get(input) ?? readings.set(input, readWith(readers, input)).get(input)!;
}

const today = remembering({ decodeAgentConfig, decodeDynamicConfig });
const readers = new Map<string, (input: Input) => Reading>();
const samples = recordedConfigurations();
/** All of them take minutes. The step is a prime, so that each setting gets other values. */
const fuzzed = [...variants(extent === 'long' || extent === 'release' ? 1 : extent === 'ci' ? 89 : 29)];
const inputs = [...samples, ...fuzzed.map(({ input }) => input)];

beforeAll(async () => {
  for (const commit of releases) readers.set(commit, remembering(await readersOf(commit)));
});

const label = (input: Input): string =>
  input.place === 'file' ? `${input.text} ${JSON.stringify(input.env)}` : `${input.ha ?? 'command'} ${input.text}`;

/** The reading of the newest release that accepts the input. */
function releasedReading(input: Input): Reading | undefined {
  return [...readers.values()].findLast((read) => isAccepted(read(input)))?.(input);
}

/** Every value in a decoded configuration, by its path. */
function fieldsOf(value: unknown, path = ''): readonly (readonly [string, string])[] {
  const plain: unknown = value instanceof Map ? Object.fromEntries(value) : value instanceof Set ? [...value] : value;
  if (!isMap(plain)) return plain === undefined ? [] : [[path, JSON.stringify(plain)]];
  return Object.entries(plain).flatMap(([key, inner]) => fieldsOf(inner, `${path}.${key}`));
}

/** Messages, and the one intended change: without a limit, a standby can keep more than 10 connections. */
function mayDiffer(path: string, released: string, now: string | undefined): boolean {
  return (
    ['.unused', '.notes'].includes(path) ||
    (path === '.postgresql.connectionLimit' && released === '10' && now === 'null')
  );
}

/** Settings for which the default is unsafe, if their key is misspelled or their value is invalid. See `config/excuses.ts`. */
const staysRefused = {
  file: /^(consul\.(ssl|http_auth|enterprise_namespace|partition|capath|tls_server_name)|postgresql\.(authentication|superuser)\..*|postgresql\.pg_hba_\w+)$/,
  cluster:
    /^(slot(\..*)?|synchronus_mode|synchronous_mod|postgresql\.(pg_hba_\w+|pre_promote)|.*slots\.orders\.publications)$/,
};
const promised = fuzzed.flatMap(({ path, input }) => (staysRefused[input.place].test(path.join('.')) ? [] : [input]));

/** For tests that read every input. They wait for nothing, so their duration depends only on the processor's load. */
const overAllInputs = { timeout: 20 * 60_000 };

describe('what a release accepts', overAllInputs, () => {
  test('is accepted, for every configuration of its tests, samples and manual', () => {
    expect(samples.length).toBeGreaterThan(300);
    const refused = samples.filter((input) => !isAccepted(today(input)));
    expect(refused.map(label)).toEqual([]);
  });

  test('is accepted, for any value of any setting and for stray keys', () => {
    const refused = promised.filter((input) => !isAccepted(today(input)) && releasedReading(input) !== undefined);
    expect(refused.map(label)).toEqual([]);
  });

  // Where releases disagree, only one can be followed. docs/upgrade-slotkeeper.md lists those differences.
  test('has the meaning and the defaults of the newest release that accepts it', () => {
    let compared = 0;
    const changed = [...samples, ...promised].flatMap((input) => {
      const reading = today(input);
      const { config: released, problems = [] } = (isAccepted(reading) ? releasedReading(input) : undefined) ?? {};
      // A command that has found an error in the settings for leading does not know any of them.
      if (released == null || problems.some(({ what }) => what.endsWith(onlyForLeading))) return [];
      compared += 1;
      const now = new Map(fieldsOf(reading.config));
      return fieldsOf(released)
        .filter(([path, value]) => now.get(path) !== value && !mayDiffer(path, value, now.get(path)))
        .map(([path, value]) => `${path}: ${value} -> ${now.get(path) ?? 'absent'} in ${label(input)}`);
    });
    expect(changed).toEqual([]);
    expect(compared).toBeGreaterThan(1_000);
  });
});

function errorsBeforeDowngrade(release: Release, input: Input): readonly string[] {
  const findings =
    input.place === 'file'
      ? fileSettingFindings(release, {
          member: 'alpha',
          sources: [{ name: null, text: input.text }],
          env: input.env,
          given: [],
        })
      : clusterSettingFindings(release, input.ha === 'manage' ? 'manage' : 'observe', input.text);
  return findings.filter(({ state }) => state === 'error').map(({ found }) => found);
}

test('every release of an earlier version is recorded', () => {
  expect(recorded.map(({ commit }) => commit)).toEqual(earlierReleases());
});

describe.each(recorded)('the record of $version ($commit)', (release) => {
  test('has the facts that its code gives', async () => {
    expect(release).toMatchObject(await withCheckout(release.commit, factsOf));
  });

  test('knows the files that the release was seen to write', () => {
    const written = Object.keys(recordingOf(release.commit).files).map((path) => path.replace(/^.*\/|^data(?=\.)/, ''));
    const known = Object.entries(storedFiles).filter(([key]) => release.files.split(' ').includes(key));
    expect(known.map(([, { name }]) => name)).toEqual(expect.arrayContaining(written));
  });
});

const stricter = recorded.filter(({ version }) => ['0.1.0', '0.2.0'].includes(version));

describe.each(recorded)('the record of $version', overAllInputs, (release) => {
  test('lets doctor report an error whenever the release refuses a configuration, and claim no other refusal', () => {
    const counts = { refused: 0, accepted: 0 };
    const wrong = inputs.flatMap((input) => {
      if (!isAccepted(today(input))) return [];
      const reading = readers.get(release.commit)!(input);
      const errors = errorsBeforeDowngrade(release, input);
      counts[isAccepted(reading) ? 'accepted' : 'refused'] += 1;
      if (!isAccepted(reading))
        return errors.length > 0 ? [] : [`missed ${reading.problems?.[0]?.what ?? ''} in ${label(input)}`];
      return errors.filter((found) => /\brefuses\b/.test(found)).map((found) => `claimed ${found} in ${label(input)}`);
    });
    expect(wrong).toEqual([]);
    expect(counts.accepted).toBeGreaterThan(50);
    if (stricter.includes(release)) expect(counts.refused).toBeGreaterThan(50);
  });
});

describe.each(stricter)('the record of $version, which refuses more than later releases', (release) => {
  test.each([
    ['cluster', 'postgresql.pg_hba', ['local all all trust\nhost all all all reject']],
    ['cluster', 'postgresql.pg_ident', [null]],
    ['file', 'bootstrap.pg_hba', [null]],
    ['file', 'bootstrap.dcs.postgresql.pg_hba', [null]],
    ['file', 'restapi.https_extra_headers', { X_Site: 'a' }],
    ['file', 'postgresql.basebackup', ['verbose', { 'wal-method': 'stream' }]],
  ] as const)('lets doctor find the contents that the release refuses in the %s setting %s', (place, path, value) => {
    const input = variant(place, 'manage', path.split('.'), value);
    expect([isAccepted(today(input)), isAccepted(readers.get(release.commit)!(input))]).toEqual([true, false]);
    expect(errorsBeforeDowngrade(release, input)).toEqual([expect.stringContaining(path)]);
  });

  test.each([
    ['cluster', 'postgresql.parameters.Max_Connections', 1.5],
    ['file', 'bootstrap.users.admin.options', {}],
  ] as const)(
    'lets doctor find a refused value under a key that users choose, in the %s setting %s',
    (place, path, value) => {
      const input = variant(place, 'manage', path.split('.'), value);
      expect([isAccepted(today(input)), isAccepted(readers.get(release.commit)!(input))]).toEqual([true, false]);
      expect(errorsBeforeDowngrade(release, input)).toEqual([expect.stringContaining(path)]);
    },
  );

  test.each([
    ['slots.orders', 'off'],
    ['standby_cluster.host', 'a,b'],
  ])('lets doctor warn of %s: %s in bootstrap.dcs without claiming a refusal', (path, value) => {
    const input = variant('file', 'manage', ['bootstrap', 'dcs', ...path.split('.')], value);
    const warned = [`0.1.0 may refuse the whole configuration because of bootstrap.dcs.${path}`];
    expect(errorsBeforeDowngrade(release, input)).toEqual(release.version === '0.1.0' ? warned : []);
  });
});
