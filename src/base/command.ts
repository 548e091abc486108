import { delimitedIdentifier, shellWord, sqlIdentifier, sqlLiteral } from './quote.ts';

/** A command that is suggested to a person. `shell` and `sql` build it from fixed text and values, and quote each value. */
export interface Command {
  readonly text: string;
}

/** Values that `sql` writes as identifiers instead of constants. */
export interface Identifiers {
  readonly quoted: readonly string[];
}

/** A shell command. A value is one word, or a part of one, and never an option. */
export function shell(fixed: TemplateStringsArray, ...values: readonly (string | number)[]): Command {
  let text = fixed[0] ?? '';
  for (const [at, value] of values.entries()) {
    if (String(value).startsWith('-') && text.endsWith(' ') && !text.includes(' -- '))
      text = / --[a-z-]+ $/.test(text) ? `${text.trimEnd()}=` : `${text}-- `;
    text += shellWord(String(value)) + (fixed[at + 1] ?? '');
  }
  return { text };
}

/** SQL statements. A string becomes a constant. */
export function sql(fixed: TemplateStringsArray, ...values: readonly (string | number | Identifiers)[]): Command {
  const quoted = values.map((value) => {
    if (typeof value === 'object') return value.quoted.join(', ');
    return typeof value === 'string' ? sqlLiteral(value) : String(value);
  });
  return { text: fixed.map((part, at) => part + (quoted[at] ?? '')).join('') };
}

export function identifiers(names: readonly string[]): Identifiers {
  return { quoted: names.map(sqlIdentifier) };
}

/** Names of settings, which may have a prefix. */
export function settingNames(names: readonly string[]): Identifiers {
  return { quoted: names.map((name) => name.split('.').map(sqlIdentifier).join('.')) };
}

/** A result of the server's `quote_ident`, which leaves backticks and invisible characters as they are. */
export function serverIdentifier(text: string): Identifiers {
  const inner = /^"(.*)"$/s.exec(text)?.[1];
  return { quoted: [inner === undefined ? sqlIdentifier(text) : delimitedIdentifier(inner.replaceAll('""', '"'))] };
}

/** The command as a part of advice: see `advice.ts`. */
export function typed({ text }: Command): string {
  return `\`${text}\``;
}

/** A name in the prose of advice, where a backtick would start a command. */
export function inProse(name: string): string {
  return name.replaceAll('`', String.raw`\u0060`);
}
