import { piecesOf } from '../../base/advice.ts';
import { printable } from '../../base/printable.ts';
import { redact } from '../../base/redact.ts';

/** Text that a browser may take for HTML: everything from outside in it is escaped. Made by `html` alone. */
export class Html {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** What may stand in a template: null is nothing, a list is its parts one after the other. */
export type Part = Html | string | number | null | readonly Part[];

/**
 * A piece of the page. Names, reasons and settings come from outside: each text loses what looks like a password, and can neither
 * begin a tag nor end an attribute.
 */
export function html(strings: TemplateStringsArray, ...parts: readonly Part[]): Html {
  return new Html(strings.reduce((whole, piece, index) => whole + textOf(parts[index - 1] ?? null) + piece));
}

function textOf(part: Part): string {
  if (part === null) return '';
  if (part instanceof Html) return part.text;
  if (typeof part === 'number') return String(part);
  return typeof part === 'string' ? escaped(part) : part.map(textOf).join('');
}

const entities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

function escaped(text: string): string {
  return printable(redact(text)).replaceAll(/[&<>"']/g, (char) => entities[char] ?? '');
}

/** The id of an element, unique for these names from outside. */
export function idOf(kind: string, ...names: readonly string[]): string {
  const safe = names.map((name) =>
    name.replaceAll(/[^a-z0-9]/g, (char) => `_${(char.codePointAt(0) ?? 0).toString(16)}_`),
  );
  return [kind, ...safe].join('-');
}

/** A text that contains commands to type. */
export function prose(text: string): readonly Part[] {
  return piecesOf(text).map((piece) => (piece.isTyped ? html`<code>${piece.text}</code>` : piece.text));
}
