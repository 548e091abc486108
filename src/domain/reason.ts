import type { Cause, Say } from './reason-words/cause.ts';
import { heldReasons } from './reason-words/held.ts';
import { leaderReasons } from './reason-words/leader.ts';
import { replacedDataReasons } from './reason-words/replaced-data.ts';
import { serverReasons } from './reason-words/server.ts';
import { slotReasons } from './reason-words/slots.ts';
import { standbyReasons } from './reason-words/standbys.ts';
import { equal } from '../base/equal.ts';
import { isRepeatedMessage } from '../base/repeated-message.ts';

/**
 * Why something is not the case, or is not done: a code with its data. The program decides by these, programs read the codes in
 * JSON output, and people read `sentenceOf`. Each reason is defined once, in `reason-words/`. Codes are stable: a new meaning
 * gets a new code.
 */
const words = {
  ...slotReasons,
  ...standbyReasons,
  ...heldReasons,
  ...leaderReasons,
  ...replacedDataReasons,
  ...serverReasons,
};

export type ReasonCode = keyof typeof words;
type DataOf<K extends ReasonCode> = Parameters<(typeof words)[K]> extends [infer Data, ...unknown[]] ? Data : object;
export type ReasonOf<K extends ReasonCode> = { [C in K]: { readonly code: C } & Readonly<DataOf<C>> }[K];
export type Reason = ReasonOf<ReasonCode>;

/** The reason in words, without a full stop. */
export function sentenceOf(reason: Cause): string {
  const say = words[reason.code as ReasonCode] as (data: Cause, sayPart: Say) => string;
  return say(reason, sentenceOf);
}

/** The code for programs. Null = another member reported the reason without a code. */
export function codeOf(reason: Reason): string | null {
  if (reason.code === 'told') return reason.as;
  return reason.code === 'problem' ? reason.problem : reason.code;
}

/** The command that fixes it, ready to run; null = there is none. */
export function commandOf(reason: Reason): string | null {
  return 'command' in reason ? (reason.command ?? null) : null;
}

/** The reason in words, with the command that fixes it. */
export function adviceOn(reason: Reason): string {
  const command = commandOf(reason);
  return `${sentenceOf(reason)}${command === null ? '' : `; do: ${command}`}`;
}

/** The reason in the form in which other members read it from Consul. So a written and a read reason compare as equal. */
export function asTold(reason: Reason): ReasonOf<'told'> {
  if (reason.code === 'told') return reason;
  const command = commandOf(reason);
  return { code: 'told', as: codeOf(reason), text: sentenceOf(reason), ...(command === null ? {} : { command }) };
}

/**
 * Whether two reasons mean the same, so that the second need not be reported. Positions, ids and times may differ, names may not.
 */
export function isSameReason(a: Reason | null, b: Reason | null): boolean {
  if (a?.code === 'told' && b?.code === 'told' && a.as === null && b.as === null)
    return isRepeatedMessage(a.text, b.text);
  return equal(a, b) || meaningOf(a) === meaningOf(b);
}

/** Fields with prose or a position in them. They describe a reason, but do not identify it. */
const details: ReadonlySet<string> = new Set(['message', 'text', 'what', 'detail', 'failed', 'snapshot']);

function meaningOf(value: unknown): string {
  switch (typeof value) {
    case 'bigint':
    case 'number':
      return '#';
    case 'object':
      return value === null
        ? 'null'
        : Object.entries(value)
            .filter(([name]) => !details.has(name))
            .map(([name, each]) => `${name}=${meaningOf(each)}`)
            .join(' ');
    default:
      return String(value);
  }
}
