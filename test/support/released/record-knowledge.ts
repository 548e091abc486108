// Writes src/commands/doctor/downgrade/recorded.ts by running the code of every earlier release: npx tsx test/support/released/record-knowledge.ts

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import { equal } from '../../../src/base/equal.ts';
import type { Release, Restriction, SettingsRecord } from '../../../src/commands/doctor/downgrade/release.ts';
import { formOf } from '../../../src/commands/doctor/downgrade/value-form.ts';
import { agentFile, decodeAgentConfig } from '../../../src/config/agent.ts';
import { readDocument } from '../../../src/config/document.ts';
import { decodeDynamicConfig, findingsIn } from '../../../src/config/dynamic.ts';
import { checkedKeys } from '../../../src/config/strict-settings.ts';
import { parseConfigDocument } from '../../../src/domain/config-document.ts';
import { exportsOf, type Input, readerModules, type Readers, readWith, root, withCheckout } from './readers.ts';
import { earlierReleases } from './recording.ts';
import { factsOf } from './release-facts.ts';
import { anyKey, type Mode, oddValues, type Path, type Place, settingsAt, variant } from './variants.ts';

const truthWords = ['on', 'off', 'yes', 'no', 'true', 'false'];
const today: Readers = { decodeAgentConfig, decodeDynamicConfig };

/** Tries the values of one setting on a reader. */
function trial(readers: Readers, place: Place, ha: Mode, path: Path) {
  const name = path.join('.');
  const problemsOf = (value: unknown) =>
    (readWith(readers, variant(place, ha, path, value)).problems ?? []).map(({ code, what, severity }) => ({
      ...{ code, what, severity },
      at: what.replace('cluster configuration: ', '').split(' ')[0] ?? '',
    }));
  const own = (value: unknown) =>
    problemsOf(value).filter(
      ({ code, at }) =>
        at === name || (code !== 'config_missing' && (at.startsWith(`${name}.`) || name.startsWith(`${at}.`))),
    );
  const section = path
    .slice(0, -1)
    .map((key) => `${key}.`)
    .join('');
  return {
    own,
    refuses: (value: unknown): boolean => own(value).some(({ severity }) => severity === 'error'),
    /** The key of the same section that the reader misses. */
    misses: (value: unknown): string | undefined =>
      problemsOf(value)
        .find(({ code, at }) => code === 'config_missing' && at !== name && at.replace(/\w+$/, '') === section)
        ?.at.slice(section.length),
  };
}

/** Whether `doctor` reports this value without a record, because today's reader has found fault with it. */
function isFaultedToday(input: Input, path: Path): boolean {
  const read = input.place === 'file' ? readDocument([{ name: null, text: input.text }], {}, []) : null;
  if (read !== null && 'problems' in read) return true;
  const mode = input.place === 'cluster' && input.ha === 'manage' ? 'manage' : 'observe';
  const findings = read?.decode(agentFile).findings ?? findingsIn(parseConfigDocument(input.text) ?? {}, mode);
  return findings.some(
    ({ kind, path: at }) =>
      kind !== 'unused' && kind !== 'adjusted' && path.every((key, index) => key === (at[index] ?? key)),
  );
}

/** Null = the release ignores the setting. A value about which today's reader complains needs no record. */
function restrictionAt(
  readers: Readers,
  place: Place,
  ha: Mode,
  path: Path,
  seen: readonly unknown[],
): Restriction | null {
  const [then, now] = [trial(readers, place, ha, path), trial(today, place, ha, path)];
  if (!then.refuses([[]]) && !then.refuses('two words')) return null;
  const allowed = [then, now].flatMap(
    ({ own }) =>
      own('xyzzy')[0]
        ?.what.split('allowed: ')[1]
        ?.match(/[a-z][\w.-]*/gi) ?? [],
  );
  const values = [...new Set([...oddValues, ...seen, ...allowed, ...truthWords])].filter((value) => value !== null);
  const accepted = values.filter((value) => !then.refuses(value));
  if (accepted.length === 0) return { refuses: then.refuses(null) ? 'key' : 'any' };
  const isFineNow = (value: unknown): boolean => !isFaultedToday(variant(place, ha, path, value), path);
  const refused = values.filter((value) => !accepted.includes(value) && isFineNow(value));
  const isWord = (value: unknown): value is string => typeof value === 'string' && formOf(value) === 'word';
  const words = accepted.filter(isWord);
  const mixed = words.find((word) => word.length > 1)?.replace(/.$/, (last) => last.toUpperCase());
  const anyCase = mixed !== undefined && !then.refuses(mixed);
  const hasFewerWords =
    mixed !== undefined && then.refuses('xyzzy') && (refused.some(isWord) || (!anyCase && isFineNow(mixed)));
  const forms = new Set(refused.map(formOf).filter((form) => !accepted.some((value) => formOf(value) === form)));
  if (place === 'cluster' && then.refuses('off') && !then.refuses(false)) forms.add('on_off');
  // The name of a method needs a section of that name, in every release.
  const [sample] = accepted.filter((value) => value !== 'none');
  const needs = then.misses(sample);
  return {
    ...(forms.size === 0 ? {} : { refuses: [...forms].sort().join(' ') }),
    ...(hasFewerWords
      ? { words: [...new Set(anyCase ? words.map((word) => word.toLowerCase()) : words)].sort().join(' ') }
      : {}),
    ...(hasFewerWords && anyCase ? { anyCase } : {}),
    ...(needs === undefined || needs === now.misses(sample) || JSON.stringify(sample).includes(needs) ? {} : { needs }),
  };
}

const declared = { file: settingsAt('file'), cluster: settingsAt('cluster') };

/** The settings that the release checks, by their paths with `*` for a key that users choose. */
function checkedBy(readers: Readers, place: Place, ha: Mode): ReadonlyMap<string, Restriction> {
  // `bootstrap.dcs` is read as a cluster configuration.
  const settings = declared[place].filter(({ path }) => !path.join('.').startsWith('bootstrap.dcs.'));
  const checked = new Map<string, Restriction>();
  const visit = (section: Path): void => {
    const inside = settings.filter(({ path }) => path.slice(0, -1).join('.') === section.join('.'));
    const any = inside.find(({ path }) => path.at(-1) === anyKey) ?? { path: [...section, anyKey], values: [] };
    const others = restrictionAt(readers, place, ha, any.path, any.values);
    for (const { path, values } of new Set([any, ...inside])) {
      const found = path === any.path ? others : restrictionAt(readers, place, ha, path, values);
      const isUnknownToday =
        readWith(today, variant(place, ha, path, 'xyzzy')).problems?.some(({ what }) =>
          what.includes(' is unknown'),
        ) === true;
      const isImplied = path !== any.path && (isUnknownToday || (others !== null && equal(found ?? {}, others)));
      if (isImplied || (found === null && others === null)) continue;
      checked.set(path.map((key) => (key === anyKey ? '*' : key)).join('.'), found ?? {});
      const isSection = [{}, { a: 'b' }].some((value) => !trial(readers, place, ha, path).refuses(value));
      if (found !== null && isSection && path.length < 5 && path.join('.') !== 'bootstrap.dcs') visit(path);
    }
  };
  visit([]);
  return checked;
}

function recordOf(place: Place, mode: Mode, checked: readonly (readonly [string, Restriction])[]): SettingsRecord {
  const checks: Record<string, string> = {};
  for (const [name] of checked) {
    const [section, key = ''] = [name.split('.').slice(0, -1), name.split('.').at(-1)];
    if (!checkedKeys({ place, mode }, section).includes(key))
      checks[section.join('.')] = `${checks[section.join('.')] ?? ''} ${key}`.trim();
  }
  const restricted = checked.filter(([, found]) => Object.keys(found).length > 0);
  const alike = [...Map.groupBy(restricted, ([, found]) => JSON.stringify(found)).values()];
  return { checks, restricts: alike.map((all) => ({ ...all[0]![1], of: all.map(([name]) => name).join(' ') })) };
}

function recordsOf(readers: Readers, place: Place): Release['settings'][Place] {
  const [observe, manage] = [checkedBy(readers, place, 'observe'), checkedBy(readers, place, 'manage')];
  const isCommon = ([name]: readonly [string, Restriction]): boolean => equal(observe.get(name), manage.get(name));
  return {
    always: recordOf(place, 'observe', [...observe].filter(isCommon)),
    observe: recordOf(
      place,
      'observe',
      [...observe].filter((entry) => !isCommon(entry)),
    ),
    manage: recordOf(
      place,
      'manage',
      [...manage].filter((entry) => !isCommon(entry)),
    ),
  };
}

const recorded: Release[] = [];
for (const commit of earlierReleases())
  await withCheckout(commit, async (folder) => {
    const readers = await exportsOf<Readers>(folder, readerModules);
    recorded.push({
      commit,
      ...(await factsOf(folder)),
      settings: { file: recordsOf(readers, 'file'), cluster: recordsOf(readers, 'cluster') },
    });
  });
const file = join(root, 'src/commands/doctor/downgrade/recorded.ts');
const text = `// Generated by test/support/released/record-knowledge.ts. Do not edit.

import type { Release } from './release.ts';

/** The oldest first. */
export const releases: readonly Release[] = ${JSON.stringify(recorded, null, 0)};
`;
await writeFile(file, await format(text, { ...(await resolveConfig(file)), filepath: file }));
