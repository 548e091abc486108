import { markdown } from '../figures/table.ts';

const counted = [
  'rightly green',
  'rightly red',
  'falsely green',
  'falsely red',
  'false alarm',
  'found by the drill',
] as const;
const outcomes = [...counted, 'refused by PostgreSQL', 'not run'] as const;

/** `found by the drill`: green, but hidden damage broke the failover. `not run`: the sweep itself failed. */
export type Outcome = (typeof outcomes)[number];

export interface Result {
  readonly name: string;
  readonly outcome: Outcome;
  readonly details: Readonly<Record<string, string>>;
}

export function isWrong({ outcome }: Result): boolean {
  return ['falsely green', 'falsely red', 'false alarm', 'not run'].includes(outcome);
}

export function having(results: readonly Result[], ...wanted: readonly Outcome[]): readonly Result[] {
  return results.filter(({ outcome }) => wanted.includes(outcome));
}

/** The states that reached a verdict and a failover. */
export function judged(results: readonly Result[]): readonly Result[] {
  return having(results, ...counted);
}

export function resultLine({ name, outcome, details }: Result): string {
  const parts = Object.entries(details).map(([label, text]) => `${label}: ${text.replaceAll(/\s+/g, ' ')}`);
  return [`${outcome}: ${name}`, ...parts].join(' | ');
}

/** The counts, and a line for each state that is not rightly green or rightly red. */
export function summary(results: readonly Result[]): string {
  const rows = outcomes.map((outcome) => [outcome, String(having(results, outcome).length)]);
  const lines = outcomes.slice(2).flatMap((outcome) => having(results, outcome).map(resultLine));
  return ['', markdown(['outcome', 'states'], rows), '', ...lines].join('\n');
}
