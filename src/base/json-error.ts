const stringToken = /"(?:[ !#-[\]-\uffff]|\\["\\/bfnrt]|\\u[0-9a-fA-F]{4})*"/y;
const literalToken = /true|false|null|-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?/y;
const space = /[ \t\r\n]*/y;

export interface JsonError {
  readonly line: number;
  readonly column: number;
  readonly expected: string;
}

/**
 * Where a text stops being JSON; null = it is JSON. The message of `JSON.parse` often has
 * no position, and quotes the text, which may hold secrets.
 */
export function jsonErrorIn(text: string): JsonError | null {
  let at = 0;
  const skip = (pattern: RegExp): boolean => {
    pattern.lastIndex = at;
    if (!pattern.test(text)) return false;
    at = pattern.lastIndex;
    return true;
  };
  const take = (pattern: RegExp): boolean => skip(space) && skip(pattern);
  const expected = (what: string): JsonError => {
    const lines = text.slice(0, at).split('\n');
    return { line: lines.length, column: (lines.at(-1)?.length ?? 0) + 1, expected: what };
  };
  const open: ('}' | ']')[] = [];
  const closers = { '}': /\}/y, ']': /\]/y };

  for (;;) {
    if (open.at(-1) === '}') {
      if (!take(stringToken)) return expected('a key in double quotes');
      if (!take(/:/y)) return expected("':'");
    }
    const closer = take(/\{/y) ? '}' : take(/\[/y) ? ']' : null;
    if (closer === null) {
      if (!take(stringToken) && !take(literalToken)) return expected('a value');
    } else if (!take(closers[closer])) {
      open.push(closer);
      continue;
    }
    for (;;) {
      const innermost = open.at(-1);
      if (innermost === undefined) return take(/$/y) ? null : expected('the end of the text');
      if (take(/,/y)) break;
      if (!take(closers[innermost])) return expected(`',' or '${innermost}'`);
      open.pop();
    }
  }
}
