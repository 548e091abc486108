// What an earlier release refuses or ignores in the two configurations.

import { existsSync, statSync } from 'node:fs';
import { parseDocument } from 'yaml';
import { shell, typed } from '../../../base/command.ts';
import { agentFile } from '../../../config/agent.ts';
import { configurationVariable, readDocument } from '../../../config/document.ts';
import { findingsIn } from '../../../config/dynamic.ts';
import { type Environment, foreignVariable, type GivenSetting } from '../../../config/environment.ts';
import { valueAt } from '../../../config/field.ts';
import { pathText } from '../../../config/problems.ts';
import { type Setting, settingsOfCluster, settingsOfFile } from '../../../config/settings.ts';
import type { Source } from '../../../config/source.ts';
import type { Path, ReleaseMode } from '../../../config/strict-settings.ts';
import { parseConfigDocument, withoutByteOrderMark } from '../../../domain/config-document.ts';
import type { Finding } from '../checkup.ts';
import { type Objection, objectionsOf } from './objections.ts';
import type { Release } from './release.ts';

const declared = { file: settingsOfFile(), cluster: settingsOfCluster() };

function usedAmong(settings: readonly Setting[], mode: ReleaseMode): (name: Path) => boolean {
  const names = settings.filter(({ isForLeading }) => mode === 'manage' || !isForLeading).map(({ name }) => name);
  return (path) => {
    const name = path.join('.');
    return name.endsWith('.*.publications') || names.some((it) => it === name || it.startsWith(`${name}.`));
  };
}

/** Values are never quoted, because they may be secrets. */
function describe({ version }: Release, { path, kind, needs = '' }: Objection): string {
  const name = pathText(path);
  return {
    unknown: `${version} does not know ${name}, and refuses the whole configuration`,
    value: `${version} does not allow this value of ${name}, and refuses the whole configuration`,
    incomplete: `${version} refuses the whole configuration if ${name} is set without ${needs}`,
    invalid: `${version} may refuse the whole configuration because of ${name}`,
    stray: `${version} may refuse the whole configuration because of the unknown key ${name}`,
    ignored: `${version} ignores ${name}`,
  }[kind];
}

function isAboutKey({ kind }: Objection): boolean {
  return kind === 'unknown' || kind === 'stray';
}

/** `text`: the value of the key `config`. */
export function clusterSettingFindings(release: Release, mode: ReleaseMode, text: string): readonly Finding[] {
  const about = { member: null, subject: 'cluster configuration' };
  const document = parseConfigDocument(text);
  if (document === null)
    return [{ ...about, state: 'error', found: 'it is not a JSON object', fix: '`slotkeeper edit-config`' }];
  if (text.startsWith('\uFEFF') && !release.can.includes('skip_byte_order_mark')) {
    const found = `${release.version} refuses the whole configuration, because it begins with a byte order mark`;
    const marked: Finding = { ...about, state: 'error', found, fix: 'store it without the mark' };
    return [marked, ...clusterSettingFindings(release, mode, withoutByteOrderMark(text))];
  }
  const isUsed = usedAmong(declared.cluster, mode);
  const judged = { place: 'cluster', mode, document, findings: findingsIn(document, mode), isUsed } as const;
  return objectionsOf(release, judged).map((objection): Finding => {
    const { path, kind } = objection;
    const found = describe(release, objection);
    if (kind === 'ignored') return { ...about, state: 'warning', found, fix: null };
    // Removing a value that is merely too new, such as synchronous_mode: quorum, would turn the feature off.
    const isRemoved = isAboutKey(objection) && path.every((part) => /^[\w-]+$/.test(part));
    const fix = isRemoved
      ? typed(shell`slotkeeper edit-config --set ${path.join('.')}=null`)
      : '`slotkeeper edit-config`';
    return { ...about, state: 'error', found, fix };
  });
}

export interface AgentFile {
  readonly member: string;
  readonly sources: readonly Source[];
  readonly env: Environment;
  readonly given: readonly GivenSetting[];
}

const subject = "agent's file";

export function fileSettingFindings(release: Release, { member, sources, env, given }: AgentFile): readonly Finding[] {
  const { version } = release;
  const error = (found: string, fix: string): Finding => ({ member, subject, state: 'error', found, fix });
  const read = readDocument(sources, env, given);
  if ('problems' in read) return read.problems.map(({ what }) => error(what, 'correct it'));
  const mode = valueAt(read.value, ['ha']) === 'manage' ? 'manage' : 'observe';
  const { findings } = read.decode(agentFile);
  const isUsed = usedAmong(declared.file, mode);
  // This release drops the sections of other stores while it reads.
  const document = { ...read.written, ...read.value };
  const known = new Set(release.variables.split(' '));
  const variables = [...new Set(read.sources.values())].filter((name) => name in env && !known.has(name));
  const settings = objectionsOf(release, { place: 'file', mode, document, findings, isUsed }).filter(
    ({ path }) => !variables.includes(read.sources.get(path.join('.')) ?? ''),
  );
  const ofOtherStores = Object.keys(env).filter((name) => env[name] !== '' && foreignVariable.test(name));
  const loose = release.can.includes('read_loose_yaml') ? [] : sources.flatMap(({ text }) => looseLines(text));
  return [
    ...loose.map((line) =>
      error(
        `${version} may refuse the YAML in line ${line}`,
        'use each key once, write numbers plainly, and indent continued lines',
      ),
    ),
    ...ofOtherStores.map((name) => error(`${version} may refuse to start while ${name} is set`, 'unset it')),
    ...variables.map((name) => error(`${version} does not read the variable ${name}`, 'put the setting in the file')),
    ...settings.map((objection): Finding =>
      objection.kind === 'ignored'
        ? { member, subject, state: 'warning', found: describe(release, objection), fix: null }
        : error(describe(release, objection), isAboutKey(objection) ? 'remove it' : 'change it'),
    ),
  ];
}

/** The lines that only Patroni's dialect of YAML allows. */
function looseLines(text: string): readonly number[] {
  const numbers = text
    .split('\n')
    .flatMap((line, index) => (/^[^#]*:\s+\d+(_\d+)+\s*(#.*)?$/.test(line) ? [index + 1] : []));
  return [...parseDocument(text).errors.map(({ linePos }) => linePos?.[0].line ?? 1), ...numbers];
}

/** Whether the release finds a configuration at `path` at all. */
export function filePlaceFindings(
  { version, can }: Release,
  member: string,
  path: string,
  env: Environment,
): readonly Finding[] {
  const isInline = !existsSync(path) || (env[configurationVariable] ?? '') !== '';
  const lacks = isInline
    ? !can.includes('run_without_file') && 'takes no configuration from the environment alone'
    : statSync(path).isDirectory() && !can.includes('read_directory') && 'does not read a directory';
  return lacks === false
    ? []
    : [{ member, subject, state: 'error', found: `${version} ${lacks}`, fix: 'write the settings to one file' }];
}
