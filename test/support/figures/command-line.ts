// The option parser and the exit of `npm run bench`, `npm run compare` and `npm run lab`.

import process from 'node:process';
import yargs, { type Argv } from 'yargs';

interface Option<Type, Given, Value> {
  readonly type: Type;
  readonly describe: string;
  readonly coerce: (given: Given) => Value;
}

export function print(line: string): void {
  console.log(`${new Date().toISOString().slice(11, 19)} ${line}`);
}

/** Parsing throws for invalid arguments. */
export function commandLine(script: string, args: readonly string[]): Argv {
  return yargs(args)
    .scriptName(`npm run ${script} --`)
    .parserConfiguration({ 'parse-positional-numbers': false })
    .strictOptions()
    .version(false)
    .fail(false);
}

/** An option that accepts only whole numbers. */
export function integer(name: string, describe: string, least = 1): Option<'number', number, number> {
  const coerce = (value: number): number => {
    if (!Number.isSafeInteger(value) || value < least)
      throw new Error(`--${name} must be an integer of at least ${least}`);
    return value;
  };
  return { type: 'number', describe, coerce };
}

/** An option with words that are separated by commas. `describe` says which are allowed. */
export function words(name: string, allowed: RegExp, describe: string): Option<'string', string, string[]> {
  const checked = (word: string): string => {
    if (!allowed.test(word)) throw new Error(`--${name} has ${JSON.stringify(word)}; allowed are ${describe}`);
    return word;
  };
  return { type: 'string', describe, coerce: (text) => text.split(',').map(checked) };
}

/** An option with whole numbers that are separated by commas. */
export function integers(name: string, describe: string, least = 1): Option<'string', string, number[]> {
  const { coerce } = integer(name, describe, least);
  return { type: 'string', describe, coerce: (text) => text.split(',').map(Number).map(coerce) };
}

/** Exits with the status that `work` resolves to, or with `errorStatus` if it throws. */
export async function exitAfter(work: () => Promise<number>, errorStatus = 2): Promise<void> {
  try {
    process.exitCode = await work();
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = errorStatus;
  }
  // A run that was given up may still be polling its closed lab.
  process.stdout.write('', () => process.exit());
}
