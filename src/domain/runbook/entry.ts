import type { Ha } from '../ha.ts';
import { type Advice, capitalized, joined, riskOf, wordsOf } from '../hints/hint.ts';
import { anySite, type Site } from '../hints/site.ts';

/**
 * Advice, or a function that gives it. The runbook calls the function with a site alone, once for each mode, so the other
 * parameters have placeholders as their defaults. An empty text means that the case cannot occur in that mode.
 */
export type Wording = Advice | ((site: Site, ...placeholders: never[]) => Advice);

/**
 * The text for an operator who looks up a code: short, complete sentences, with commands and settings in backticks. An entry has
 * `byItself`, an action or both. The action of a problem is also the hint that the agent gives for it (`hints` in `problems.ts`).
 */
export interface Entry {
  readonly means: string;
  /** What happens without anybody's help; absent = nothing. */
  readonly byItself?: string;
  /** Absent = nothing, or see `cases`. */
  readonly toDo?: Wording;
  /** Instead of `toDo`, if the action depends on the cause. */
  readonly cases?: Readonly<Record<string, readonly [when: string, toDo: Wording]>>;
  /** What only the runbook adds to the action. */
  readonly also?: Advice;
  /** The modes in which the code appears; absent = all. */
  readonly modes?: readonly Ha[];
  /** The action in a few words, as the end of the sentence about the next failover; absent = that sentence never uses it. */
  readonly inShort?: Advice;
  /** How to see that it is over, if `slotkeeper doctor` does not show it. */
  readonly over?: string;
  /** Thresholds, limits and rare cases. They are shown last, so that they do not stand before the action. */
  readonly details?: readonly string[];
}

const modeWords: Readonly<Record<Ha, string>> = {
  observe: 'with `ha: observe`',
  beside: 'beside Patroni',
  manage: 'with `ha: manage`',
};

function sentence(advice: Advice, when: readonly string[] = []): Advice {
  const words = `${capitalized([...when, wordsOf(advice)].join(': ')).replace(/\.$/, '')}.`;
  return typeof advice === 'string' ? words : { ...advice, words };
}

function sentencesOf(wording: Wording, modes: readonly Ha[], when: readonly string[]): readonly Advice[] {
  if (typeof wording !== 'function') return [sentence(wording, when)];
  const inModes = modes.map((mode) => ({ mode, advice: wording({ ...anySite, mode }) }));
  return [...Map.groupBy(inModes, ({ advice }) => wordsOf(advice))].flatMap(([words, same]) => {
    const [first] = same;
    if (first === undefined || words === '') return [];
    const where = same.length === modes.length ? [] : [same.map(({ mode }) => modeWords[mode]).join(' and ')];
    const lead = [...when, ...where].join(', ');
    return [sentence(first.advice, lead === '' ? [] : [lead])];
  });
}

/** The action of an entry, a sentence or more for each cause and mode. `mode`: only for this one. */
export function actionsOf(
  { toDo, cases = {}, also, modes = ['observe', 'beside', 'manage'] }: Entry,
  mode?: Ha,
): readonly Advice[] {
  const shown = mode === undefined ? modes : [mode];
  return [
    ...(toDo === undefined ? [] : sentencesOf(toDo, shown, [])),
    ...Object.values(cases).flatMap(([when, wording]) => sentencesOf(wording, shown, [when])),
    ...(also === undefined ? [] : [sentence(also)]),
  ];
}

export function hasAction({ toDo, cases, also }: Entry): boolean {
  return (toDo ?? cases ?? also) !== undefined;
}

/** All of `actionsOf` as one piece of advice; null = there is nothing to do. */
export function actionOf(entry: Entry, mode?: Ha): Advice | null {
  const actions = actionsOf(entry, mode);
  return actions.length === 0 ? null : joined(actions, ' ');
}

export function riskSentenceOf(entry: Entry): string | null {
  const risk = riskOf(actionOf(entry));
  return risk === null ? null : wordsOf(sentence(risk));
}
