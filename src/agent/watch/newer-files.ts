import type { Problem } from '../../domain/problem.ts';
import { newerFileKey, type NewerFormat, newerFormatProblem } from '../../domain/stored-format.ts';

interface ProblemNews {
  readonly kind: 'problem';
  readonly key: string;
  readonly present: boolean;
  readonly problem: Problem;
}

/** The problems that end and those that hold, after a check for files in a newer format. */
export function newerFilesNews(before: readonly NewerFormat[], now: readonly NewerFormat[]): readonly ProblemNews[] {
  const gone = before.filter(({ format }) => !now.some((newer) => newer.format === format));
  return [...gone, ...now].map((newer) => ({
    kind: 'problem',
    key: newerFileKey(newer.format),
    present: now.includes(newer),
    problem: newerFormatProblem(newer),
  }));
}
