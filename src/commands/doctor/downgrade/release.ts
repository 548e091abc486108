import type { Checks, ReleaseMode, Sections, SettingsPlace } from '../../../config/strict-settings.ts';

/** How a release is stricter than this one about the value of a setting. */
export interface Restriction {
  /** The forms (`value-form.ts`) that it refuses, separated by spaces. `key` = it does not know the setting, `any` = every value. */
  readonly refuses?: string;
  /** The only words that it allows, separated by spaces. */
  readonly words?: string;
  /** These words may have capitals. */
  readonly anyCase?: true;
  /** Another key of the section that must be set too. */
  readonly needs?: string;
}

export interface SettingsRecord {
  /** The settings that it checks besides those of `config/strict-settings.ts`. It ignores all others. */
  readonly checks: Sections;
  /** `of`: the paths of the settings, separated by spaces. */
  readonly restricts: readonly (Restriction & { readonly of: string })[];
}

/** What an earlier release understands, as observed by running its code. */
export interface Release {
  readonly version: string;
  readonly commit: string;
  readonly settings: Readonly<Record<SettingsPlace, Readonly<Record<ReleaseMode | 'always', SettingsRecord>>>>;
  /** The environment variables that it reads. This list and the next two are separated by spaces. */
  readonly variables: string;
  /** By their keys in `storedFiles`. */
  readonly files: string;
  /** The Consul keys, by their names in `ScopeKeys` and `KeyPlace`. */
  readonly keys: string;
  /** The formats of which it reads more than version 1. */
  readonly formats: Readonly<Record<string, number>>;
  readonly can: readonly Ability[];
}

export type Ability =
  | 'read_directory'
  | 'run_without_file'
  | 'read_loose_yaml'
  | 'spell_names_as_patroni'
  | 'skip_byte_order_mark'
  | 'read_line_blocks'
  | 'read_underscore_in_header'
  | 'skip_reserved_options'
  | 'ignore_misspelled_keys'
  | 'use_own_node_prefix'
  | 'commit_by_quorum'
  | 'observe_removal_grace';

export function checksOf({ settings }: Release, place: SettingsPlace, mode: ReleaseMode): Checks {
  return { place, mode, more: [settings[place].always.checks, settings[place][mode].checks] };
}

export function restrictionOf({ settings }: Release, { place, mode }: Checks, name: string): Restriction {
  const all = [...settings[place][mode].restricts, ...settings[place].always.restricts];
  return all.find(({ of }) => of.split(' ').includes(name)) ?? {};
}
