/**
 * Quoting for commands that people paste. The results avoid every character that would change on its way to the reader: the
 * backtick, which delimits commands in advice; invisible characters; and what the log and the page would hide as a secret.
 */
const fragile =
  /[`\p{Cc}\p{Cf}\p{Cs}]|(?! )\p{Z}|(?<=(?:pass|passw\w+|passphrase|secret|secretid|token|key) *)=|:(?=\/\/)/giu;

/** PostgreSQL's reserved key words. */
const reserved: ReadonlySet<string> = new Set(
  `all analyse analyze and any array as asc asymmetric both case cast check collate column constraint create current_catalog
  current_date current_role current_time current_timestamp current_user default deferrable desc distinct do else end except false
  fetch for foreign from grant group having in initially intersect into lateral leading limit localtime localtimestamp not null
  offset on only or order placing primary references returning select session_user some symmetric system_user table then to
  trailing true union unique user using variadic when where window with`.split(/\s+/),
);

/** One word for a POSIX shell, quoted only if necessary. */
export function shellWord(word: string): string {
  if (/^[\w@%+:,./-]+$/.test(word) && !isFragile(word)) return word;
  return `'${word.replaceAll("'", String.raw`'\''`).replaceAll(fragile, (char) => `'${shellEscape(char)}'`)}'`;
}

function shellEscape(char: string): string {
  // Command substitution would strip a newline. Older versions of dash lack $'', so it is used for nothing else.
  if (char === '\n') return String.raw`$'\n'`;
  const octal = [...new TextEncoder().encode(char)].map((byte) => `\\${byte.toString(8).padStart(3, '0')}`);
  return `"$(printf '${octal.join('')}')"`;
}

/** A string constant that does not depend on `standard_conforming_strings`. */
export function sqlLiteral(text: string): string {
  const doubled = text.replaceAll("'", "''");
  const escaped = doubled.replaceAll('\\', '\\\\').replaceAll(fragile, (char) => `\\U${hex(char, 8)}`);
  return escaped === doubled ? `'${doubled}'` : `E'${escaped}'`;
}

/** An identifier, quoted only if necessary. */
export function sqlIdentifier(name: string): string {
  return /^[a-z_][a-z0-9_]*$/.test(name) && !reserved.has(name) ? name : delimitedIdentifier(name);
}

export function delimitedIdentifier(name: string): string {
  const doubled = name.replaceAll('"', '""');
  if (!isFragile(name)) return `"${doubled}"`;
  return `U&"${doubled.replaceAll('\\', '\\\\').replaceAll(fragile, (char) => `\\+${hex(char, 6)}`)}"`;
}

function isFragile(text: string): boolean {
  return text.search(fragile) >= 0;
}

function hex(char: string, digits: number): string {
  return (char.codePointAt(0) ?? 0).toString(16).padStart(digits, '0');
}
