import { Composer, CST, Lexer, LineCounter, Parser, type ParsedNode } from 'yaml';
import { excesses, maxConfigDepth, maxConfigEntries } from '../../domain/config-limits.ts';
import { withIndentedContinuations } from './continuations.ts';

/** An error or warning. It never quotes a value, which may be a secret. */
export interface Remark {
  readonly offset: number;
  readonly message: string;
}

export interface Syntax {
  readonly root: ParsedNode | null;
  readonly lines: LineCounter;
  readonly errors: readonly Remark[];
}

/** Parses one YAML document, without giving types to its values. */
export function parseYaml(text: string): Syntax {
  const source = text.replace(/^\ufeff/, '').replaceAll(/\r\n?/g, '\n');
  const strict = parseStrictly(source);
  if (strict.errors.length === 0 || strict.root === null) return strict;
  const indented = withIndentedContinuations(source);
  const lenient = indented === source ? strict : parseStrictly(indented);
  // The strict errors point at a quote that was left open, the lenient ones only at the next quote.
  return lenient.errors.length === 0 ? lenient : { ...strict, errors: [...pastedFaults(source), ...strict.errors] };
}

/** Copying from a web page or a chat causes these, and the parser reports only their consequences, often on another line. */
const pasted: readonly (readonly [RegExp, string])[] = [
  [/^ *\t[ \t]*[\w.-]+:/m, 'this line is indented with a tab; use spaces'],
  [/^ *(?:[\w.-]+:|-)?\u00a0/m, 'this line contains a no-break space; use ordinary spaces'],
  [/^```/m, 'this line is a Markdown code fence; remove it'],
];

function pastedFaults(source: string): readonly Remark[] {
  return pasted
    .map(([pattern, message]) => ({ offset: source.search(pattern), message }))
    .filter(({ offset }) => offset >= 0);
}

function parseStrictly(source: string): Syntax {
  const lines = new LineCounter();
  lines.addNewLine(0);
  const parser = new Parser(lines.addNewLine);
  const stopped = (excess: string): Syntax => ({
    root: null,
    lines,
    errors: [{ offset: parser.offset, message: `the document ${excess}` }],
  });
  const tokens: CST.Token[] = [];
  let count = 0;
  // These bounds only keep the parser's time and stack small. The exact limits are checked on the values.
  for (const lexeme of new Lexer().lex(source)) {
    tokens.push(...parser.next(lexeme));
    if (parser.stack.length > maxConfigDepth + 2) return stopped(excesses.depth);
    if (lexeme !== CST.SCALAR && !/^[\s#]/.test(lexeme)) count += 1;
    if (count > 5 * maxConfigEntries) return stopped(excesses.entries);
  }
  tokens.push(...parser.end());
  const composer = new Composer({ schema: 'failsafe', uniqueKeys: false, resolveKnownTags: false });
  const [document, second] = composer.compose(tokens, true, source.length);
  // In the parser's messages, a piece of the text follows a colon or a backslash.
  const errors = (document?.errors ?? []).map(({ pos, message }) => ({
    offset: pos[0],
    message: message.replace(/(?::| \\)[^]*/, ''),
  }));
  if (second !== undefined)
    errors.push({ offset: second.range[0], message: 'a second document begins; only one is allowed' });
  return { root: document?.contents ?? null, lines, errors };
}
