import { nearest } from '../../../base/nearest.ts';

type Settings = ReadonlyMap<string, string>;

export interface AcceptedSettings {
  readonly settings: Settings;
  /** The settings that did not get the wanted value. Each keeps its former value, if it had one. */
  readonly refused: readonly string[];
  /** False = the check fails whatever these settings are, so no change was accepted. */
  readonly isChecked: boolean;
}

/**
 * Applies as many changes from `former` to `wanted` as `accepts` allows. The invalid ones are found by bisection,
 * because the messages that name them depend on `lc_messages`.
 */
export async function acceptedSettings(
  former: Settings,
  wanted: Settings,
  accepts: (settings: Settings) => Promise<boolean>,
): Promise<AcceptedSettings> {
  if (await accepts(wanted)) return { settings: wanted, refused: [], isChecked: true };
  const changesFrom = (base: Settings): readonly (readonly [string, string])[] =>
    [...wanted].filter(([name, value]) => base.get(name) !== value);
  let settings: Settings = new Map([...former].filter(([name]) => wanted.has(name)));
  const apply = async (changes: readonly (readonly [string, string])[]): Promise<readonly string[]> => {
    const next = new Map([...settings, ...changes]);
    if (changes.length === 0 || (await accepts(next))) {
      settings = next;
      return [];
    }
    if (changes.length === 1) return changes.map(([name]) => name);
    const half = changes.length >> 1;
    return [...(await apply(changes.slice(0, half))), ...(await apply(changes.slice(half)))];
  };
  if (!(await accepts(settings))) {
    settings = new Map();
    if (!(await accepts(settings)))
      return { settings: former, refused: changesFrom(former).map(([name]) => name), isChecked: false };
  }
  const refused = await apply(changesFrom(settings));
  // A misspelled name must not remove the setting that was meant.
  const removed = [...former.keys()].filter((name) => !wanted.has(name));
  const meant = refused.map((name) => (former.has(name) ? name : nearest(name, removed)));
  await apply([...former].filter(([name]) => meant.includes(name) && !settings.has(name)));
  return { settings, refused, isChecked: true };
}
