// Every rule for hiding secrets. They are applied where text leaves the program: in the log, on the terminal, in REST answers
// and on the page. Only the commands and routes that exist to return a user's own data bypass them.

export const hidden = '***';

/** How the names of settings end whose values are secrets: those of PostgreSQL, of Consul, and of tools that keep backups. */
const names = [
  'password|passwd|passphrase|(?<![a-z])pass|secrets?|secretid|token',
  // `AWS_SECRET_ACCESS_KEY`, `repo1-azure-key`, `AccountKey`: other keys are names, or files.
  '(?:access|account|azure|encryption|libsodium|private|s3|secret|storage)[-_]?key',
].join('|');

/**
 * The user part of a URL, up to the last `@`: a password may hold a slash or an `@` that should have been escaped. A limit, because
 * otherwise a long text without one takes minutes.
 */
const userInUrl = /(:\/\/)(?:\\.|[^\s"\\]){0,4000}@/g;

/** In pg_hba.conf a value ends only at a space, and quotes can be anywhere in it. */
const hbaOption = /((?:radiussecrets?|ldapbindpasswd)=)(?:"[^"]*"|\S)+/gi;

/** A field `"token": "…"`. */
const jsonField = new RegExp(String.raw`("[\w-]*(?:${names})"\s*:\s*")(?:\\.|[^"\\])*`, 'gi');

/**
 * What secrets look like in a text, also inside JSON (where a quote is `\"`): a setting such as
 * `password=…` of a connection string or a command, Consul's token header.
 */
const secrets: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  // `hbaOption` inside JSON, where it ends with the string.
  [/((?:radiussecrets?|ldapbindpasswd)=)(?:\\"(?:\\[^"]|[^"\\])*\\"|\\[^"nrt]|[^\s"\\])+/gi, `$1${hidden}`],
  // A field of JSON that is itself a text in JSON.
  [new RegExp(String.raw`(\\"[\w-]*(?:${names})\\"\s*:\s*\\")(?:\\[^"]|[^"\\])*`, 'gi'), `$1${hidden}`],
  // In a hint, `slots.auth_token=` names a slot.
  [new RegExp(String.raw`((?:${names})(?<!\bslots\.\w{1,63})\s*=\s*)(?:${valuePattern()})`, 'gi'), `$1${hidden}`],
  [/(x-consul-token\s*:\s*)(?:\\[^"nrt]|[^\s"\\])+/gi, `$1${hidden}`],
  [/(\b(?:Basic|Bearer) )(?!authentication)[a-z0-9+/_=-]{8,}/gi, `$1${hidden}`],
];

const withFields: typeof secrets = [[jsonField, `$1${hidden}`], ...secrets];

/** What follows `password=`, with quotes or without. */
function valuePattern(): string {
  return [
    String.raw`'(?:\\\\'|\\.|[^'"\\])*'?`,
    String.raw`\\"(?:\\[^"]|[^"\\])*`,
    // A quote before one of these ends a text in JSON.
    String.raw`"(?![\s,:}\]]|$)(?:\\.|[^"\\])*"?`,
    // These separators end the value only before another setting, or before the end of a word.
    String.raw`(?:\\[^"nrt]|[^\s"&;,\\]|[&;,](?![\w.-]{1,64}=|[\s"&;,]|$))+`,
  ].join('|');
}

/** A quick check: every secret outside a URL contains one of these, and few other texts do. */
const suspicious = new RegExp(`${names}|basic |bearer `, 'i');

/** The text without anything that looks like a password or a token: the last line of defence, not the first. */
export function redact(text: string): string {
  return withoutMatches(text, withFields);
}

/** The same for the output of a command or a route. The names in a JSON document can be those of slots, such as `api_token`. */
export function redactOutput(text: string): string {
  return withoutMatches(text, isJson(text) ? secrets : withFields);
}

function withoutMatches(given: string, rules: typeof secrets): string {
  const text = given.includes('@') ? given.replaceAll(userInUrl, `$1${hidden}@`) : given;
  if (!suspicious.test(text)) return text;
  const plain = isJson(text) ? text : text.replaceAll(hbaOption, `$1${hidden}`);
  return rules.reduce((redacted, [pattern, replacement]) => redacted.replaceAll(pattern, replacement), plain);
}

function isJson(text: string): boolean {
  return /^[{[]/.test(text);
}

/** A value that was given as an address, but may be `user:password@host`. */
export function redactAddress(text: string): string {
  const at = text.lastIndexOf('@');
  if (at === -1 || !text.slice(0, at).includes(':')) return redact(text);
  return redact(`${/^\w+:\/\//.exec(text)?.[0] ?? ''}${hidden}${text.slice(at)}`);
}

const secretName = new RegExp(`(?:${names}|[-_.]key)$`, 'i');
/** Commands and the settings of extensions can hold a secret in any form. */
const freeFormName = /(?:^|_)command$|^(?:on_[a-z_]+|pre_promote|before_stop)$|\./i;
const plainValue = /^(?:on|off|true|false|-?\d{1,10}(?:\.\d+)? ?(?:[kMGT]?B|ms|s|min|h|d)?)$/;

/** The value of a setting of PostgreSQL, or of the cluster configuration, as it may be shown. */
export function redactSetting(name: string, value: string): string {
  const isHidden = secretName.test(name) || (freeFormName.test(name) && !plainValue.test(value));
  return isHidden && value !== '' ? hidden : redact(value);
}

/** `redactSetting` for every value in a tree of settings. Hidden values become strings; nothing else changes its type. */
export function redactSettings(tree: unknown, name = ''): unknown {
  if (typeof tree === 'string') return redactSetting(name, tree);
  if (typeof tree === 'number') return secretName.test(name) ? hidden : tree;
  if (Array.isArray(tree)) return tree.map((item) => redactSettings(item, name));
  if (typeof tree !== 'object' || tree === null) return tree;
  return Object.fromEntries(Object.entries(tree).map(([key, value]) => [key, redactSettings(value, key)]));
}
