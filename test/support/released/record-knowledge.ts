// Writes src/config/releases/recorded.ts by running the code of every earlier release: npx tsx test/support/released/record-knowledge.ts

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { nearest } from '../../../src/base/nearest.ts';
import type { Release, SettingsRecord } from '../../../src/config/releases/release.ts';
import { formOf } from '../../../src/config/releases/value-form.ts';
import { exportsOf, readerModules, readWith, root, withCheckout, type Readers } from './readers.ts';
import { earlierReleases } from './recording.ts';
import { factsOf } from './release-facts.ts';
import { anyKey, oddValues, settingsAt, variant, type Mode, type Path, type Place } from './variants.ts';

const truthWords = ['on', 'off', 'yes', 'no', 'true', 'false'];

/** The words of a `SettingsRecord` for one setting. */
function acceptedAt(readers: Readers, place: Place, ha: Mode, path: Path, seen: readonly unknown[]): string {
  const name = path.join('.');
  const errorsOf = (at: Path, value: unknown) =>
    (readWith(readers, variant(place, ha, at, value)).problems ?? [])
      .filter(({ severity }) => severity === 'error')
      .map(({ code, what }) => ({ code, what, at: what.replace('cluster configuration: ', '').split(' ')[0] ?? '' }));
  const ownErrors = (value: unknown) =>
    errorsOf(path, value).filter(
      ({ code, at }) =>
        at === name || (code !== 'config_missing' && (at.startsWith(`${name}.`) || name.startsWith(`${at}.`))),
    );
  const stray = [...path.slice(0, -1), `${path.at(-1) ?? ''}d`];
  const isGuarded = errorsOf(stray, null).some(({ what }) => what.includes(`did you mean ${path.at(-1) ?? ''}?`));
  const near = isGuarded ? ['near'] : [];
  if ([[[]], 'two words'].every((value) => ownErrors(value).length === 0)) return ['any', ...near].join(' ');

  const words = new Set<string>();
  const [refusal] = ownErrors('xyzzy');
  const hints = refusal?.what.split('allowed: ')[1]?.match(/[a-z][\w.-]*/gi) ?? [];
  for (const value of new Set([...oddValues, ...seen, ...(refusal === undefined ? [] : [...hints, ...truthWords])])) {
    const isKeyword = refusal !== undefined && typeof value === 'string' && formOf(value) === 'word';
    const form = isKeyword ? `=${value}` : formOf(value);
    const errors = words.has(form) ? null : errorsOf(path, value);
    if (errors === null || (errors.length > 0 && ownErrors(value).length > 0)) continue;
    const section = path
      .slice(0, -1)
      .map((key) => `${key}.`)
      .join('');
    const needed = errors.find(({ code, at }) => code === 'config_missing' && at.replace(/\w+$/, '') === section);
    const key = needed?.at.slice(section.length);
    // The name of a method needs a section of that name, in every release.
    words.add(key === undefined || JSON.stringify(value).includes(key) ? form : `${form}+${key}`);
  }
  const keyword = [...words]
    .find((word) => /^=\w\w+$/.test(word))
    ?.slice(1)
    .toLowerCase();
  const mixed = keyword?.replace(/.$/, (last) => last.toUpperCase());
  const anyCase = mixed !== undefined && ownErrors(mixed).length === 0;
  const listed = anyCase ? [...[...words].map((word) => word.toLowerCase()), 'case'] : [...words];
  return [...new Set([...listed, ...near])].sort().join(' ');
}

const declared = { file: settingsAt('file'), cluster: settingsAt('cluster') };

function recordOf(readers: Readers, place: Place, ha: Mode): SettingsRecord {
  // `bootstrap.dcs` is read as a cluster configuration.
  const settings = declared[place].filter(({ path }) => !path.join('.').startsWith('bootstrap.dcs.'));
  const accepted = new Map<string, string>();
  const visit = (section: Path): void => {
    const inside = settings.filter(({ path }) => path.slice(0, -1).join('.') === section.join('.'));
    const any = inside.find(({ path }) => path.at(-1) === anyKey) ?? { path: [...section, anyKey], values: [] };
    const others = acceptedAt(readers, place, ha, any.path, any.values);
    for (const { path, values } of new Set([any, ...inside])) {
      const words = path === any.path ? others : acceptedAt(readers, place, ha, path, values);
      const siblings = inside.flatMap((other) => (other.path === path ? [] : other.path.slice(-1)));
      // Without an entry, a key that resembles another one would be taken for a misspelling.
      const isImplied = words === others && nearest(path.at(-1) ?? '', siblings) === null;
      if (path === any.path ? words === 'any' : isImplied) continue;
      accepted.set(path.map((key) => (key === anyKey ? '*' : key)).join('.'), words);
      if (/(^| )(\{\}|object)( |$)/.test(words) && path.length < 5 && path.join('.') !== 'bootstrap.dcs') visit(path);
    }
  };
  visit([]);
  const record: Record<string, string> = {};
  for (const [name, words] of [...accepted].sort()) record[words] = `${record[words] ?? ''} ${name}`.trim();
  return record;
}

const recorded: Release[] = [];
for (const commit of earlierReleases())
  await withCheckout(commit, async (folder) => {
    const readers = await exportsOf<Readers>(folder, readerModules);
    const inModes = (place: Place) => ({
      observe: recordOf(readers, place, 'observe'),
      manage: recordOf(readers, place, 'manage'),
    });
    recorded.push({
      commit,
      ...(await factsOf(folder)),
      settings: { file: inModes('file'), cluster: inModes('cluster') },
    });
  });
await writeFile(
  join(root, 'src/config/releases/recorded.ts'),
  `// Generated by test/support/released/record-knowledge.ts. Do not edit.

import type { Release } from './release.ts';

/** The oldest first. */
// prettier-ignore
export const releases: readonly Release[] = ${JSON.stringify(recorded, null, 1)};
`,
);
