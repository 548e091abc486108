import type { Action } from '../domain/action.ts';
import { codeOf, type Reason, sentenceOf } from '../domain/reason.ts';

/** Something that the agent wants to do but does not do now, and why. `slotkeeper plan` and the log show it. */
export interface Hold {
  /** What waits, e.g. `slot orders` or `status`. */
  readonly subject: string;
  readonly why: Reason;
}

/** A hold for logs and JSON: a code for programs, a sentence for people. */
export interface SaidHold {
  readonly subject: string;
  readonly code: string | null;
  readonly why: string;
}

export function saidHold({ subject, why }: Hold): SaidHold {
  return { subject, code: codeOf(why), why: sentenceOf(why) };
}

/** What a part of the plan wants: an action now, or a hold with its reason. */
export type Intent = { readonly kind: 'act'; readonly action: Action } | { readonly kind: 'hold'; readonly hold: Hold };

export function act(action: Action): Intent {
  return { kind: 'act', action };
}

export function hold(subject: string, why: Reason): Intent {
  return { kind: 'hold', hold: { subject, why } };
}
