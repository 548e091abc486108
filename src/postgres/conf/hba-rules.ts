// The rules of pg_hba.conf, as far as they decide on a logical replication connection. `pg_hba_file_rules` shows those of the
// server's files, but without quotes, and a quoted keyword is an ordinary name. A list that is not in a file yet has no such view.

import { isIP } from 'node:net';

export interface HbaName {
  readonly text: string;
  readonly isQuoted: boolean;
}

export interface HbaRule {
  /** Null = only the server can tell whether the rule applies. */
  readonly type: string | null;
  readonly databases: readonly HbaName[];
  readonly users: readonly HbaName[];
  /** `all`, or an IP address with a `netmask` or a prefix length. Null = a host name, an interface, or a Unix socket. */
  readonly address: string | null;
  readonly netmask: string | null;
  readonly method: string;
  /** It names a user map, a client certificate or another service, which decide too. */
  readonly hasOptions: boolean;
}

export interface HbaRules {
  readonly rules: readonly HbaRule[];
  /** A reload ignores such a file. */
  readonly hasErrors: boolean;
}

/** A row of `pg_hba_file_rules` without an error. */
export interface ShownRule extends Omit<HbaRule, 'databases' | 'users'> {
  readonly databases: readonly string[];
  readonly users: readonly string[];
}

type Fields = readonly (readonly HbaName[])[];

const types = /^(local|host|host(no)?(ssl|gssenc))$/;
const methods = /^(trust|reject|scram-sha-256|md5|password|gss|sspi|ident|peer|ldap|radius|cert|pam|bsd|oauth)$/;
const everybody = [{ text: 'all', isQuoted: false }];
const unknownRule: HbaRule = {
  type: null,
  databases: everybody,
  users: everybody,
  address: null,
  netmask: null,
  method: '',
  hasOptions: false,
};

/** The rule that the server shows, with the quotes of the line that begins `text`. */
export function withQuotes(shown: ShownRule, text: string): HbaRule {
  const [, databases = [], users = [], [address] = []] = fieldsOf(linesOf(text)[0] ?? '');
  const quoted = (names: readonly string[], field: readonly HbaName[]): readonly HbaName[] =>
    names.map((name) => {
      const written = field.filter((each) => each.text === name);
      return { text: name, isQuoted: written.length > 0 && written.every(({ isQuoted }) => isQuoted) };
    });
  const isKnown = shown.netmask !== null || (shown.address === 'all' && address?.isQuoted !== true);
  return {
    ...shown,
    databases: quoted(shown.databases, databases),
    users: quoted(shown.users, users),
    address: isKnown ? shown.address : null,
  };
}

/** The rules in this text. Those in files that it names are unknown. */
export function parseHba(text: string): HbaRules {
  const lines = linesOf(text).map(fieldsOf);
  const parsed = lines.filter((fields) => fields.length > 0).map(ruleOf);
  return { rules: parsed.filter((rule) => rule !== null), hasErrors: parsed.includes(null) };
}

/** Null = the line has an error. */
function ruleOf(fields: Fields): HbaRule | null {
  const [[type] = [], databases = [], users = [], ...rest] = fields;
  const namesFile = fields.flat().some(({ text, isQuoted }) => !isQuoted && /^@./.test(text));
  if (namesFile || /^include(_if_exists|_dir)?$/.test(type?.text ?? '')) return unknownRule;
  if (type === undefined || !types.test(type.text)) return null;
  const words = rest.map(([first]) => first?.text ?? '');
  const place = type.text === 'local' ? '' : (words.shift() ?? '');
  const netmask = isIP(place) === 0 ? null : (words.shift() ?? '');
  const [method = '', ...options] = words;
  if (!methods.test(method) || !isValidPlace(place, netmask)) return null;
  const isKnown = netmask !== null || place.includes('/') || (place === 'all' && rest[0]?.[0]?.isQuoted === false);
  return {
    type: type.text,
    databases,
    users,
    address: isKnown ? place : null,
    netmask,
    // PostgreSQL makes the same substitution.
    method: type.text === 'local' && method === 'ident' ? 'peer' : method,
    hasOptions: options.length > 0 || method === 'cert',
  };
}

function isValidPlace(place: string, netmask: string | null): boolean {
  if (netmask !== null) return isIP(netmask) === isIP(place);
  if (!place.includes('/')) return true;
  const [, address = '', bits = ''] = /^([^/%]*)\/(\d+)$/.exec(place) ?? [];
  return isIP(address) !== 0 && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
}

/** A line that ends with a backslash continues in the next one. */
function linesOf(text: string): readonly string[] {
  return text.replaceAll(/\\\r?\n/g, '').split('\n');
}

/** A comma after a word continues its field. A word is quoted if it begins with a quote, and `""` within quotes is a quote. */
function fieldsOf(line: string): Fields {
  const fields: HbaName[][] = [];
  let continues = false;
  for (const [, word, comma] of line.matchAll(/((?:"[^"]*"|[^\s,"#])+)(,?)|#.*/g)) {
    if (word === undefined) break;
    if (!continues) fields.push([]);
    const text = word.replaceAll(/"((?:[^"]|"")*)"/g, (_, inner: string) => inner.replaceAll('""', '"'));
    fields.at(-1)?.push({ text, isQuoted: word.startsWith('"') });
    continues = comma === ',';
  }
  return fields;
}
