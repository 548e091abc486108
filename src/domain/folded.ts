// An agent reports a problem once for each slot, so that scripts get each slot's own fix. A person needs it once.

import { listed } from '../base/listed.ts';
import { type Advice, textOf } from './hints/hint.ts';

/** What decides whether two entries are the same problem. */
export interface Likeness {
  /** The slot or other object that the entry is about; null = it is never folded. */
  readonly about: string | null;
  /** Must be equal, such as the member, the code and the severity. */
  readonly kind: readonly unknown[];
  /** The text and the fix may differ in that name and in their figures. */
  readonly text: string;
  readonly fix: Advice | null;
}

export interface Fold<Entry> {
  readonly first: Entry;
  /** What each of its entries is about, beginning with the first. */
  readonly names: readonly string[];
  /** Continues the text of the first entry; empty if that stands alone. */
  readonly note: string;
}

/** Two entries are easier to read than one with a note. */
const leastEntries = 3;
export const mostNames = 5;
/** An LSN, or a number with its unit. */
const figure = /\b[\dA-F]+\/[\dA-F]+\b|\b\d+(\.\d+)?( (bytes|[kMGT]B|s|min|h|days)\b)?/g;

/** The entries in their order, with those of one problem in the place of the first. */
export function folded<Entry>(
  entries: readonly Entry[],
  likenessOf: (entry: Entry) => Likeness,
): readonly Fold<Entry>[] {
  const described = entries.map((entry) => ({ ...likenessOf(entry), entry }));
  const groups = [...Map.groupBy(described, keyOf).values()];
  const groupOf = new Map(groups.flatMap((group) => group.map((one) => [one, group] as const)));
  return described.flatMap((one): readonly Fold<Entry>[] => {
    const group = groupOf.get(one) ?? [];
    if (one.about === null) return [{ first: one.entry, names: [], note: '' }];
    if (group.length < leastEntries) return [{ first: one.entry, names: [one.about], note: '' }];
    if (one !== group[0]) return [];
    const names = group.flatMap(({ about }) => about ?? []);
    const isFixShared = group.every(({ fix }) => textOf(fix) === textOf(one.fix));
    const whose = isFixShared ? '' : ` The hint is for ${one.about}; \`slotkeeper status --json\` has one for each.`;
    return [{ first: one.entry, names, note: `. Likewise ${listed(names.slice(1), 'and', mostNames)}.${whose}` }];
  });
}

function keyOf({ about, kind, text, fix }: Likeness): string {
  const pattern = (words: string): string =>
    words.replaceAll(/[\w-]+/g, (word) => (word === about ? '*' : word)).replaceAll(figure, '#');
  return JSON.stringify([about === null, kind, pattern(text), pattern(textOf(fix) ?? '')]);
}
