import { printable } from '../base/printable.ts';
import { patchConfigDocument } from '../domain/config-document.ts';
import { excessOf } from '../domain/config-limits.ts';
import type { Problem } from '../domain/problem.ts';
import {
  overlay,
  overlayEnvironment,
  unusedVariables,
  type Environment,
  type GivenSetting,
  type Overlaid,
} from './environment.ts';
import { isMap, valueAt, wrong, type Field, type Finding, type Place } from './field.ts';
import { inCurrentForm } from './older-forms.ts';
import { cappedNames, isMistake, pathText, problemsOf } from './problems.ts';
import type { Source } from './source.ts';
import { readYaml, type YamlDocument } from './yaml-document.ts';
import { fileTyping } from './yaml/typing.ts';

export interface Decoded<T> {
  readonly read: T | typeof wrong;
  /** The errors, each with its line or the variable that it came from. */
  readonly problems: readonly Problem[];
  /** Warnings, such as values that were corrected while reading. */
  readonly notes: readonly string[];
  /** The settings and environment variables that have no effect. */
  readonly unused: readonly string[];
  readonly findings: readonly Finding[];
}

/** A configuration that could be read as YAML. */
export interface ConfigDocument extends Overlaid {
  /** The settings without those of the environment and the command line. */
  readonly written: Readonly<Record<string, unknown>>;
  /** Neither the file nor the other sources set anything. */
  readonly isEmpty: boolean;
  readonly decode: <T>(declaration: Field<T>) => Decoded<T>;
}

interface Refused {
  readonly problems: readonly Problem[];
}

type Part = YamlDocument & Pick<Source, 'name'>;

interface Merged {
  readonly value: Readonly<Record<string, unknown>>;
  readonly parts: readonly Part[];
}

/** Holds a whole configuration as YAML. */
export const configurationVariable = 'PATRONI_CONFIGURATION';

/** Whether the environment can stand in for a file that does not exist. */
export function namesCluster(env: Environment): boolean {
  return [configurationVariable, 'PATRONI_SCOPE'].some((name) => (env[name] ?? '') !== '');
}

/**
 * Merges the sources, and applies the environment and the command line (`given`). If the sources set nothing,
 * PATRONI_CONFIGURATION replaces them and, as in Patroni, all other PATRONI_* variables.
 */
export function readDocument(
  sources: readonly Source[],
  env: Environment,
  given: readonly GivenSetting[],
): ConfigDocument | Refused {
  const files = merge(sources);
  if ('problems' in files) return files;
  const text = env[configurationVariable] ?? '';
  if (text.trim() === '' || Object.keys(files.value).length > 0)
    return documentOf(files, env, given, unusedVariables(env));
  const inline = merge([{ name: configurationVariable, text }]);
  if ('problems' in inline) return inline;
  const replaced = Object.keys(env).filter((name) => name.startsWith('PATRONI_') && name !== configurationVariable);
  const others = Object.entries(env).filter(([name]) => !replaced.includes(name));
  return documentOf(inline, Object.fromEntries(others), given, replaced);
}

function merge(sources: readonly Source[]): Merged | Refused {
  const parts: Part[] = [];
  let value: Merged['value'] = {};
  for (const { name, text } of sources) {
    const named = (problems: readonly Problem[]): readonly Problem[] =>
      problems.map((problem) =>
        name === null ? problem : { ...problem, what: `${printable(name)}: ${problem.what}` },
      );
    const document = readYaml(text, fileTyping);
    if ('problems' in document) return { problems: named(document.problems) };
    const settings = document.value ?? {};
    if (!isMap(settings)) return { problems: named([typeError('the file contains no settings (name: value)')]) };
    // In the first file, an empty `consul:` still selects the local Consul agent.
    value = parts.length === 0 ? settings : patchConfigDocument(value, settings);
    parts.push({ ...document, name, warnings: named(document.warnings) });
  }
  const excess = excessOf(value);
  return excess === null ? { value, parts } : { problems: [typeError(`the configuration ${excess}`)] };
}

function documentOf(
  { value: file, parts }: Merged,
  env: Environment,
  given: readonly GivenSetting[],
  ignored: readonly string[],
): ConfigDocument {
  const { unusedStores, ...withEnvironment } = overlayEnvironment(file, env);
  const { value, sources } = overlay(withEnvironment, given);
  const place = (path: readonly string[]): string => {
    const origin = sources.get(path.join('.')) ?? originOf(parts, path);
    return origin === null ? pathText(path) : `${pathText(path)} (${origin})`;
  };
  return {
    value,
    sources,
    written: file,
    isEmpty: Object.keys(value).length === 0,
    decode: (declaration) => {
      const findings: Finding[] = [];
      const root: Place = { path: [], secret: false, report: (finding) => findings.push(finding) };
      const current = inCurrentForm(value, root);
      const read = current === wrong ? wrong : declaration(current, root);
      const listed = (some: readonly Finding[]): readonly Problem[] => problemsOf(some, { place, fix: () => null });
      // An error that leaves the rest usable, such as an invalid slot, is a warning here.
      const warnings = listed(findings.filter(({ kind }) => kind !== 'unused'));
      return {
        read,
        findings,
        problems: listed(findings.filter(isMistake)),
        notes: [...parts.flatMap((part) => part.warnings), ...warnings].map(({ what }) => what),
        unused: cappedNames([
          ...findings.filter(({ kind }) => kind === 'unused').map(({ path }) => pathText(path)),
          ...unusedStores,
          ...ignored,
        ]),
      };
    },
  };
}

/** The line, in the last file that sets the value or else the section around it. */
function originOf(parts: readonly Part[], path: readonly string[]): string | null {
  if (path.length === 0) return null;
  const part = parts.findLast(({ value }) => valueAt(value, path) !== undefined);
  const holder = part ?? parts.findLast(({ lineOf }) => lineOf(path) !== null);
  const line = holder?.lineOf(path) ?? null;
  if (holder === undefined || line === null) return null;
  return holder.name === null ? `line ${line}` : `${printable(holder.name)}, line ${line}`;
}

function typeError(what: string): Problem {
  return { code: 'config_type', severity: 'error', what, fix: null };
}
