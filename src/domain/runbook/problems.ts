import type { WithValues } from '../hints/define.ts';
import { clusterProblems, configProblems } from './cluster-problems.ts';
import { credentialProblemEntries } from './credential-problems.ts';
import type { Entry } from './entry.ts';
import { serverProblems } from './server-problems.ts';
import { slotProblems } from './slot-problems.ts';

export const problemEntries = {
  ...clusterProblems,
  ...slotProblems,
  ...serverProblems,
  ...configProblems,
  ...credentialProblemEntries,
};

type HintsOf<Of> = Of extends { readonly cases: infer Cases }
  ? { readonly [Case in keyof Cases]: Cases[Case] extends readonly [string, infer ToDo] ? WithValues<ToDo> : never }
  : Of extends { readonly toDo: infer ToDo }
    ? WithValues<ToDo>
    : never;

function hintsOf({ toDo, cases = {} }: Entry): unknown {
  return toDo ?? Object.fromEntries(Object.entries(cases).map(([name, [, wording]]) => [name, wording]));
}

/** The hint for each problem, or for each of its causes. It is the action in the runbook, so the two cannot disagree. */
export const hints = Object.fromEntries(
  Object.entries(problemEntries).map(([code, entry]) => [code, hintsOf(entry)]),
) as { readonly [Code in keyof typeof problemEntries]: HintsOf<(typeof problemEntries)[Code]> };
