import { diffArrays } from 'diff';

/** A line of a comparison: kept (` `), taken away (`-`) or new (`+`). */
export interface DiffLine {
  readonly mark: ' ' | '-' | '+';
  readonly text: string;
}

/** Beyond this many changed lines the smallest difference is not looked for: it takes the square of their number. */
const mostCompared = 2_000;
/** Lines that are shown around a change. */
const context = 3;

/** The difference between two texts, line by line, with three unchanged lines around each change. */
export function diffLines(before: string, after: string): readonly DiffLine[] {
  const a = before.split('\n');
  const b = after.split('\n');
  const marked = (mark: DiffLine['mark'], texts: readonly string[]): DiffLine[] =>
    texts.map((text) => ({ mark, text }));
  const changes = diffArrays(a, b, { maxEditLength: mostCompared });
  const lines =
    changes === undefined
      ? [...marked('-', a), ...marked('+', b)]
      : changes.flatMap(({ added, removed, value }) => marked(added ? '+' : removed ? '-' : ' ', value));
  return lines.filter((line, at) => {
    return (
      line.mark !== ' ' || lines.slice(Math.max(0, at - context), at + context + 1).some(({ mark }) => mark !== ' ')
    );
  });
}
