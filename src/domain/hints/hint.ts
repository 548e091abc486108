// Advice gets pasted, so whatever changes something is a `Step` from `steps.ts`: a value with its command, the place and the user
// for it, and its risk. A `Hint` puts words around steps. Every report prints advice through `textOf`.
//
// The build fails if a step has no test that follows it, or if plain text has a command that is not read-only
// (test/unit/hints.test.ts).

import { onlyCommandIn } from '../../base/advice.ts';
import { inProse, typed } from '../../base/command.ts';

export interface Step {
  /** Its name in `steps.ts`. */
  readonly name: string;
  /** Null = it depends on how the server was installed. */
  readonly command: string | null;
  /** `any` = wherever the cluster's configuration file and token are at hand. */
  readonly on: 'member' | 'primary' | 'subscriber' | 'any';
  /** With `on: 'member'`. */
  readonly member: string | null;
  /** `superuser` is a role in PostgreSQL, and means that the command is SQL. `server` is the account that runs the server. */
  readonly user: 'superuser' | 'server' | 'root' | 'any';
  /** Null = any. */
  readonly database: string | null;
  /** Null = it starts, stops, drops and deletes nothing, and weakens no guarantee. */
  readonly risk: string | null;
}

export interface Hint {
  /** Commands are between backticks. The risks are not included. */
  readonly words: string;
  readonly steps: readonly Step[];
}

/** Plain text is advice that has no step. */
export type Advice = Hint | string;

const users: Readonly<Record<Step['user'], string>> = {
  superuser: ' as a superuser',
  server: " as the server's user",
  root: ' as root',
  any: '',
};

/** A step with a command, in words. */
export function wordsOfStep({ command, on, member, user, database }: Omit<Step, 'name'>): string {
  const host = on === 'any' ? '' : ` on ${member === null ? `the ${on}` : inProse(member)}`;
  const within = database === null ? '' : ` in database ${inProse(database)}`;
  return `run ${typed({ text: command ?? '' })}${host}${within}${users[user]}`;
}

export function wordsOf(advice: Advice): string {
  return typeof advice === 'string' ? advice : advice.words;
}

export function stepsOf(advice: Advice | null): readonly Step[] {
  return advice === null || typeof advice === 'string' ? [] : advice.steps;
}

/** Words around other advice. A part that begins a sentence gets a capital letter. */
export function hint(fixed: TemplateStringsArray, ...parts: readonly Advice[]): Hint {
  const words = parts.reduce<string>(
    (text, part, at) =>
      text + (text.endsWith('. ') ? capitalized(wordsOf(part)) : wordsOf(part)) + (fixed[at + 1] ?? ''),
    fixed[0] ?? '',
  );
  return { words, steps: parts.flatMap(stepsOf) };
}

export function joined(parts: readonly Advice[], separator: string): Hint {
  return { words: parts.map(wordsOf).join(separator), steps: parts.flatMap(stepsOf) };
}

export function capitalized(text: string): string {
  return text.replace(/^[a-z]/, (letter) => letter.toUpperCase());
}

/** What the steps of this advice risk; null = nothing. */
export function riskOf(advice: Advice | null): string | null {
  const risks = new Set(stepsOf(advice).flatMap(({ risk }) => risk?.split('; ') ?? []));
  return risks.size === 0 ? null : [...risks].join('; ');
}

export function textOf(advice: Advice): string;
export function textOf(advice: Advice | null): string | null;
export function textOf(advice: Advice | null): string | null {
  if (advice === null || typeof advice === 'string') return advice;
  const risk = riskOf(advice);
  if (risk !== null) return `${advice.words.replace(/\.$/, '')}. Risk: ${risk}`;
  // A terminal shows such a command on a line of its own.
  return advice.words.replace(/^run (`[^`]+`)$/, '$1');
}

/**
 * The command, if the advice is nothing else and the command needs no other host or database than that of the finding. SQL steps
 * that follow each other on one server are one script.
 */
export function onlyCommandOf(advice: Advice | null): string | null {
  if (advice === null) return null;
  if (typeof advice === 'string') return onlyCommandIn(advice);
  const [step, ...others] = advice.steps;
  if (step === undefined || advice.words !== advice.steps.map(wordsOfStep).join(', then ')) return null;
  const isLocal = ({ on, database }: Step): boolean => (on === 'any' || on === 'member') && database === null;
  const isSqlThere = ({ user, member }: Step): boolean => user === 'superuser' && member === step.member;
  if (!advice.steps.every(isLocal)) return null;
  if (others.length === 0) return step.command;
  return advice.steps.every(isSqlThere) ? advice.steps.map(({ command }) => command).join(' ') : null;
}

/** For JSON: `fix` is always text, and `hint` is the value if there are steps. */
export function withFixAsText<Found extends { readonly fix: Advice | null }>(
  found: Found,
): Omit<Found, 'fix'> & { readonly fix: string | null; readonly hint?: Hint } {
  const { fix } = found;
  return {
    ...found,
    fix: textOf(fix),
    ...(typeof fix === 'object' && fix?.steps[0] !== undefined ? { hint: fix } : {}),
  };
}
