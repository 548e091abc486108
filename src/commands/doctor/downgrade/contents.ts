import { isMap, type Place } from '../../../config/field.ts';
import type { SettingsPlace } from '../../../config/strict-settings.ts';
import { withoutReservedBasebackupOptions } from '../../../config/tool-options.ts';
import type { Ability, Release } from './release.ts';

/** A value that a release without `ability` refuses for what is inside it, which its form does not show. */
interface Content {
  readonly ability: Ability;
  /** Matches the key of the setting. */
  readonly key: RegExp;
  readonly isIn: (value: unknown, place: SettingsPlace) => boolean;
}

const contents: readonly Content[] = [
  {
    ability: 'read_line_blocks',
    key: /^pg_(hba|ident)$/,
    isIn: (value) => Array.isArray(value) && value.some((line) => line === null || /\n(?!$)/.test(String(line))),
  },
  {
    ability: 'read_underscore_in_header',
    key: /^https?_extra_headers$/,
    isIn: (value) => isMap(value) && Object.keys(value).some((name) => name.includes('_')),
  },
  {
    ability: 'skip_reserved_options',
    key: /^basebackup$/,
    // In the cluster configuration, no release refuses them.
    isIn: (value, place) => place === 'file' && hasReservedOption(value),
  },
];

/** Whether the release, which checks this setting, refuses the contents of its value. */
export function refusesContents({ can }: Release, place: SettingsPlace, key: string, value: unknown): boolean {
  return contents.some(
    (content) => !can.includes(content.ability) && content.key.test(key) && content.isIn(value, place),
  );
}

function hasReservedOption(basebackup: unknown): boolean {
  let isFound = false;
  const place: Place = { path: [], secret: false, report: () => (isFound = true) };
  withoutReservedBasebackupOptions({ basebackup }, place);
  return isFound;
}
