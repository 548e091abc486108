const hidden = '***';

/** How the names of settings end whose values are secrets: those of PostgreSQL, of Consul, and of tools that keep backups. */
const names = [
  'password|passwd|passphrase|(?<![a-z])pass|secret|secretid|token',
  // `AWS_SECRET_ACCESS_KEY`, `repo1-azure-key`, `AccountKey`: other keys are names, or files.
  '(?:access|account|azure|encryption|libsodium|private|s3|secret|storage)[-_]?key',
].join('|');

/**
 * What secrets look like in a line of a log, also inside JSON text (where a quote is `\"`): the user part of a URL, a
 * setting such as `password=…` of a connection string or a command, a field `"token": "…"`, Consul's token header.
 */
const secrets: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  // Up to the last `@`: a password may hold a slash or an `@` that should have been escaped.
  // A limit, because otherwise a long text without one takes minutes.
  [/(:\/\/)(?:\\.|[^\s"\\]){0,4000}@/g, `$1${hidden}@`],
  [new RegExp(String.raw`("[\w-]*(?:${names})"\s*:\s*")(?:\\.|[^"\\])*`, 'gi'), `$1${hidden}`],
  // The same in JSON that is itself a text in JSON.
  [new RegExp(String.raw`(\\"[\w-]*(?:${names})\\"\s*:\s*\\")(?:\\[^"]|[^"\\])*`, 'gi'), `$1${hidden}`],
  [new RegExp(String.raw`((?:${names})\s*=\s*)(?:${valuePattern()})`, 'gi'), `$1${hidden}`],
  [/(x-consul-token\s*:\s*)(?:\\[^"nrt]|[^\s"\\])+/gi, `$1${hidden}`],
  [/(\b(?:Basic|Bearer) )[a-z0-9+/_=-]{8,}/gi, `$1${hidden}`],
];

/** What follows `password=`, with quotes or without. */
function valuePattern(): string {
  return [
    String.raw`'(?:\\+.|[^'"\\])*'?`,
    String.raw`\\"(?:\\[^"]|[^"\\])*`,
    // A quote before one of these ends a text in JSON.
    String.raw`"(?![\s,:}\]]|$)(?:\\.|[^"\\])*"?`,
    String.raw`(?:\\[^"nrt]|[^\s"&;,\\])+`,
  ].join('|');
}

/** A quick check: every secret contains one of these, and few other texts do. */
const suspicious = new RegExp(`://|${names}|basic |bearer `, 'i');

/** The text without anything that looks like a password or a token: the last line of defence, not the first. */
export function redact(text: string): string {
  if (!suspicious.test(text)) return text;
  return secrets.reduce((redacted, [pattern, replacement]) => redacted.replaceAll(pattern, replacement), text);
}
