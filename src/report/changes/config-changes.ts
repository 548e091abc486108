import { equal } from '../../base/equal.ts';
import { printable, shorten } from '../../base/printable.ts';
import { parseConfigDocument } from '../../domain/config-document.ts';
import { slotKeysFolder } from '../../domain/slot-key.ts';
import type { View } from '../../turn/view.ts';

type InForce = Pick<View, 'config' | 'configText'>;

const mostListed = 20;
const secretName = /pass|secret|token|key|credential/i;

/** What has changed in the configuration in force, one entry for each setting or slot key. Nothing at the agent's start. */
export function configChanges(before: InForce, next: InForce): readonly string[] {
  if (before.config === null || next.config === null || before.config === next.config) return [];
  const documentOf = ({ configText }: InForce): unknown => parseConfigDocument(configText) ?? {};
  const changes =
    before.configText === next.configText ? [] : [...differences([], documentOf(before), documentOf(next))];
  const [was, is] = [before.config.parts?.keyed, next.config.parts?.keyed];
  for (const name of new Set([...(was?.keys() ?? []), ...(is?.keys() ?? [])])) {
    const [from, to] = [was?.get(name) ?? undefined, is?.get(name) ?? undefined];
    if (!equal(from, to)) changes.push(changeText(shorten(slotKeysFolder + name), from, to, true));
  }
  const more = changes.length - mostListed;
  return more > 0 ? [...changes.slice(0, mostListed), `and ${more} more`] : changes;
}

function differences(path: readonly string[], from: unknown, to: unknown): readonly string[] {
  if (equal(from, to)) return [];
  const [was, is] = [fieldsOf(from), fieldsOf(to)];
  const names = new Set([...(was?.keys() ?? []), ...(is?.keys() ?? [])]);
  if (was !== null && is !== null && names.size > 0)
    return [...names].flatMap((name) => differences([...path, name], was.get(name), is.get(name)));
  return [changeText(path.map(shorten).join('.'), from, to, isShown(path, from) && isShown(path, to))];
}

/** Null = the value is no section. A missing one is empty. */
function fieldsOf(value: unknown): ReadonlyMap<string, unknown> | null {
  if (value === undefined) return new Map();
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? new Map(Object.entries(value)) : null;
}

/** Commands, connection strings and unknown settings may contain a secret under any name, so text is shown only for slots. */
function isShown(path: readonly string[], value: unknown): boolean {
  if (value === undefined || value === null || typeof value === 'boolean') return true;
  const last = path.at(-1) ?? '';
  if (typeof value === 'number') return !secretName.test(last);
  if (
    typeof value === 'string' &&
    !secretName.test(last) &&
    /^(?:on|off|quorum|\d{1,10} ?(?:[kMGT]?B|ms|s|min|h|d))$/.test(value)
  )
    return true;
  return /^(?:slots|failover_slots)$/.test(path[0] ?? '') && slotSettings.includes(last);
}

const slotSettings: readonly string[] = [
  'type',
  'database',
  'plugin',
  'publications',
  'cluster_type',
  'restart',
  'method',
  'synchronize_slot_names',
  'standby_slot_names',
  'template_databases',
];

function changeText(name: string, from: unknown, to: unknown, showsValues: boolean): string {
  const text = (value: unknown): string => printable(JSON.stringify(value).slice(0, 200));
  if (to === undefined) return `${name} removed`;
  if (!showsValues) return `${name} ${from === undefined ? 'set' : 'changed'}`;
  return from === undefined ? `${name} set to ${text(to)}` : `${name} changed from ${text(from)} to ${text(to)}`;
}
