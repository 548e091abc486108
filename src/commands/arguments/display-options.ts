import type { Argv } from 'yargs';

/** patronictl's names for the forms of a table. */
export const formats = ['pretty', 'tsv', 'json', 'yaml', 'yml'] as const;
export type Format = (typeof formats)[number];

/** Everything that is known, in slotkeeper's own format. */
export function jsonOption<T>(y: Argv<T>) {
  return y.option('json', { type: 'boolean', default: false, describe: 'Print all details as JSON' });
}

/** What is in the table, as patronictl writes it. */
export function formatOption<T>(y: Argv<T>) {
  return y.option('format', {
    alias: 'f',
    choices: formats,
    default: 'pretty' as const,
    describe: 'Output format',
  });
}

export function watchOptions<T>(y: Argv<T>) {
  return y
    .option('watch', {
      alias: 'w',
      type: 'number',
      requiresArg: true,
      describe: 'Refresh at this interval, in seconds',
    })
    .option('W', { type: 'boolean', default: false, describe: 'Refresh every 2 seconds' });
}

/** Null = look once. */
export function everySecondsOf({
  watch,
  W,
}: {
  readonly watch: number | undefined;
  readonly W: boolean;
}): number | null {
  return watch ?? (W ? 2 : null);
}
