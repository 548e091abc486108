import { CST, Lexer } from 'yaml';
import { maxConfigBytes } from '../../domain/config-limits.ts';

/** The lexer emits these, but they are not in the text. */
const markers: ReadonlySet<string> = new Set([CST.DOCUMENT, CST.FLOW_END, CST.SCALAR]);

/**
 * Patroni's parser lets a value in quotes or brackets continue at any indentation, and lets a comment follow it without a
 * space. Returns the same document in standard YAML, with the same line numbers.
 */
export function withIndentedContinuations(source: string): string {
  let result = '';
  let at = 0;
  for (let value = nextIrregular(source, at); value !== null; value = nextIrregular(source, at)) {
    const { start, end } = value;
    const lines = source.slice(start, end).split('\n');
    const column = lines.length === 1 ? 0 : start - source.lastIndexOf('\n', start);
    if (result.length + column * lines.length > 4 * maxConfigBytes) return source;
    result += `${source.slice(at, start)}${lines.join(`\n${' '.repeat(column)}`)} `;
    at = end;
  }
  return result + source.slice(at);
}

/** The next value in quotes or brackets that spans lines or touches a comment. */
function nextIrregular(source: string, from: number): { readonly start: number; readonly end: number } | null {
  let end = from;
  for (const { offset: start, opening } of tokens(source, from)) {
    if (start < end || !/["'[{]/.test(opening)) continue;
    end = endOf(source, start);
    if (source[end] === '#' || source.slice(start, end).includes('\n')) return { start, end };
  }
  return null;
}

/** At the start of a document, no indentation is required of the value. */
function endOf(source: string, start: number): number {
  let depth = 0;
  for (const { offset, length, opening } of tokens(source, start)) {
    if (opening === '[' || opening === '{') depth += 1;
    if (opening === ']' || opening === '}') depth -= 1;
    if (depth === 0) return offset + length;
  }
  return source.length;
}

interface Token {
  readonly offset: number;
  readonly length: number;
  /** The first character; empty for unquoted text, which may begin with anything. */
  readonly opening: string;
}

function* tokens(source: string, from: number): Generator<Token> {
  let offset = from;
  let isText = false;
  for (const token of new Lexer().lex(source.slice(from))) {
    if (isText || !markers.has(token)) {
      yield { offset, length: token.length, opening: isText ? '' : token.charAt(0) };
      offset += token.length;
    }
    isText = !isText && token === CST.SCALAR;
  }
}
