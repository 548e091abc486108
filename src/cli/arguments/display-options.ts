import type { Argv } from 'yargs';

/** patronictl's names for the forms of a table. */
export const formats = ['pretty', 'tsv', 'json', 'yaml', 'yml'] as const;
export type Format = (typeof formats)[number];

/** Everything that is known, in slotkeeper's own format. */
export function jsonOption<T>(y: Argv<T>) {
  return y.option('json', { type: 'boolean', default: false, describe: 'All that is known, for programs' });
}

/** What is in the table, as patronictl writes it. */
export function formatOption<T>(y: Argv<T>) {
  return y.option('format', {
    alias: 'f',
    choices: formats,
    default: 'pretty' as const,
    describe: 'How the table is written',
  });
}

export function watchOptions<T>(y: Argv<T>) {
  return y
    .option('watch', { alias: 'w', type: 'number', requiresArg: true, describe: 'Look again every so many seconds' })
    .option('W', { type: 'boolean', default: false, describe: 'Look again every 2 seconds' });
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
