import type { Command } from '../../base/command.ts';
import { type Hint, type Step, wordsOfStep } from './hint.ts';

/** A step before it has its name. */
export type Definition = Omit<Step, 'name'> & { readonly words: string };

/** The default of each parameter is the placeholder that the runbook shows. */
type Definitions = Readonly<Record<string, (...placeholders: never[]) => Definition>>;

export type Defined<All extends Definitions> = {
  readonly [Name in keyof All]: (...values: Parameters<All[Name]>) => Hint;
};

/** A function with placeholders, for callers that must pass every value. */
export type WithValues<Wording> = Wording extends (...values: infer Values) => infer Result
  ? (...values: Required<Values>) => Result
  : Wording;

export function named<All extends Definitions>(definitions: All): Defined<All> {
  const hints = Object.entries(definitions).map(([name, define]) => [
    name,
    (...values: never[]): Hint => {
      const { words, ...step } = define(...values);
      return { words, steps: [{ name, ...step }] };
    },
  ]);
  return Object.fromEntries(hints) as Defined<All>;
}

export type Place = Pick<Step, 'on' | 'member' | 'user' | 'database'>;

export const anywhere: Place = { on: 'any', member: null, user: 'any', database: null };

export function onHost(member: string, user: Step['user']): Place {
  return { on: 'member', member, user, database: null };
}

export function sqlOn(member: string): Place {
  return onHost(member, 'superuser');
}

export function sqlOnPrimary(database: string | null = null): Place {
  return { on: 'primary', member: null, user: 'superuser', database };
}

export function run({ text }: Command, place: Place, risk: string | null = null): Definition {
  const step = { ...place, command: text, risk };
  return { ...step, words: wordsOfStep(step) };
}

/** A step without a command. */
export function byHand(words: string, member: string, risk: string): Definition {
  return { ...onHost(member, 'any'), command: null, risk, words };
}
